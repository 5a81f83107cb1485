package cli

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

func TestConsulRefusesUnsafeFlags(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel() // A command that starts by mistake stops at once.
	for flags, want := range map[string]string{
		"--listen :0":                                "every caller would get the adapter's rights",
		"--listen :0 --allow-plaintext-tokens":       "every caller would get the adapter's rights",
		"--listen :0 --forward-tokens":               "tokens unencrypted",
		"--listen 8500":                              "expected an address and a port",
		"--forward-tokens --client-token-file token": "remove --client-token-file",
		"--forward-tokens --admin":                   "remove --admin",
		"--forward-tokens --cert a --cert-key b":     "remove --cert",
		"--tls-cert tls.crt":                         "both --tls-cert and --tls-key",
		"--tls-cert none --tls-key none":             "--tls-cert, --tls-key: open none",
		"--channel=":                                 "--channel is empty",
		"--channel pay/live":                         "without a namespace",
		"--root=":                                    "--root is empty",
		"--root /":                                   "expected NAMESPACE",
		"--root Pay":                                 "expected NAMESPACE",
		"--root pay//app":                            "expected NAMESPACE",
		"--timeout 0s":                               "positive duration",
	} {
		var out bytes.Buffer
		p := command.Program{Name: "conclave", Getenv: func(string) string { return "" }, Stdout: &out, Stderr: &out}
		status := run(ended, p, strings.Fields("consul --listen 127.0.0.1:0 "+flags))
		if status != exitUsage || !strings.Contains(out.String(), want) {
			t.Errorf("%s: status %d and %q, want %q", flags, status, &out, want)
		}
	}
}
