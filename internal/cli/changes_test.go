package cli

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// The node of these tests makes revision n at 15:06:40Z plus n seconds.
func TestEveryCommandTakesTheSameTimes(t *testing.T) {
	url := startNode(t)
	for _, value := range []string{"one", "two", "three"} {
		wantRun(t, url, "", "put pay a --value "+value, exitOK)
	}
	now := time.Date(2025, 6, 15, 18, 6, 42, 0, time.FixedZone("", 2*3600))
	at := func(args ...string) (status int, output string) {
		var out bytes.Buffer
		p := command.Program{
			Getenv: func(string) string { return "" },
			Stdout: &out,
			Stderr: &out,
			Now:    func() time.Time { return now },
		}
		return run(t.Context(), p, append(args, "--endpoint", url)), out.String()
	}
	for _, second := range []string{
		"2", "1h", "60m", "17:06:42", "15:06:42Z", "2025-06-15T15:06:42.9Z", "2025-06-15 15:06:42Z", "2025-06-15 17:06:42",
	} {
		for line, want := range map[string]string{
			"get pay a --at": "two", "get pay a --revision": "two", "render pay --at": `"two"`,
			"list pay -o json --at": `"two"`, "export pay --at": `"two"`,
			"diff pay --from": "- two\n+ three", "diff pay --from 1 --to": "- one\n+ two",
			"rollback pay --dry-run --to": "- three\n+ two",
			"watch pay --count 1 --from":  "3 put a", "log --count 1 --to": "one -> two",
		} {
			if status, out := at(append(strings.Fields(line), second)...); status != exitOK || !strings.Contains(out, want) {
				t.Errorf("%s %s: status %d: %s", line, second, status, out)
			}
		}
	}
	for _, c := range []struct {
		line   string
		status int
		want   string
	}{
		{"release create pay v1 --at 1h", exitOK, "is revision 2"},
		{"get pay a --release v1", exitOK, "two"},
		{"diff pay --from 1d", exitOK, "+ three"},
		{"rollback pay --yes --to 1d", exitFailure, "the store was empty at 2025-06-14 16:06:42Z"},
		{"get pay a --at 19:00", exitFailure, "the store was empty at 2025-06-14 17:00:00Z"},
		{"get pay a --at 2025-06-16T00:00:00Z", exitUsage, "in the future"},
		{"get pay a --at 25:00", exitUsage, "an age such as 1h"},
		{"get pay a --at=-1h", exitUsage, "an age such as 1h"},
		{"get pay a --at=", exitUsage, "an age such as 1h"},
		{"log --from 1h --to 2h", exitUsage, "--to must be later"},
	} {
		if status, out := at(strings.Fields(c.line)...); status != c.status || !strings.Contains(out, c.want) {
			t.Errorf("%s: status %d: %s", c.line, status, out)
		}
	}
}

func TestEveryWriterExistsAndTakesAReason(t *testing.T) {
	root := rootCommand(&command.Env{Program: command.Program{Getenv: func(string) string { return "" }}})
	for _, name := range slices.Concat(writeCommands, []string{"rollback", "rollout start", "rollout withdraw"}) {
		if cmd, rest, err := root.Find(strings.Fields(name)); err != nil || len(rest) > 0 || cmd.Flag("reason") == nil {
			t.Errorf("%s has no --reason", name)
		}
	}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Flag("idempotency-key") != nil && cmd.Flag("reason") == nil {
			t.Errorf("%s writes, but is not among the writers", cmd.CommandPath())
		}
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	visit(root)
}
