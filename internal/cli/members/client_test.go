package members

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// findOps only chooses the URLs. It connects to none of them.
func TestAddNodeRefusesRemoteEndpointWithoutOps(t *testing.T) {
	for endpoint, wantError := range map[string]bool{
		"https://cfg.example:8443": true,
		"http://127.0.0.1:8400":    false,
	} {
		var stderr strings.Builder
		c := &AdminClient{Env: new(command.Env)}
		c.Stderr = &stderr
		c.Getenv = func(string) string { return "" }
		c.Cmd = addCommand(c)
		c.Cmd.Flags().StringSliceVar(&c.Endpoints, "endpoint", nil, "")
		if err := c.Cmd.ParseFlags([]string{"--node", "https://new.example:8402", "--endpoint", endpoint}); err != nil {
			t.Fatal(err)
		}
		err := c.findOps()
		if (err != nil) != wantError || stderr.Len() > 0 {
			t.Errorf("%s: got error %v and %q, want error=%t and no warning", endpoint, err, &stderr, wantError)
		}
	}
}
