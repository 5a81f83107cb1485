//go:build linux

package consul

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestFlagdTakesAChangeFromALayer(t *testing.T) {
	tier.Release(t)
	s := startStore(t, 1, "--initial-access-mode", "enforced")
	_, err := run(t, "", s.env(), "sh", "-ec", snippet(t, "flags.md", "put pay base/flags/"))
	must(t, err)
	token := s.cli("access", "token", "create", "flagd")
	s.setRules(`{"who": ["token:flagd"], "may": ["read"], "keys": ["base/", "prod/", "flags.json"]}`)
	sources := snippet(t, "flags.md", `"provider"`, "http://cfg:8400", s.endpoints[0],
		`"interval"`, `"authHeader": "Bearer `+token+`", "interval"`)
	program := build(t, "flagd", "flagd", ".")
	flagd := start(t, "", nil, program, sources, "new-checkout")
	awaitText(t, flagd.Output, "new-checkout true <nil>\n")
	s.remove("pay/prod/flags/new-checkout")
	awaitText(t, flagd.Output, "new-checkout true <nil>\nnew-checkout false <nil>\n")

	document := s.cli("render", "pay", "--prefix", "base/")
	s.cli("put", "pay", "flags.json", "--type", "application/json", "--value", document)
	whole := start(t, "", nil, program,
		strings.Replace(sources, "render/pay?prefix=base/&overlay=prod/", "kv/pay/flags.json", 1), "new-checkout")
	awaitText(t, whole.Output, "new-checkout false <nil>\n")

	s.cli("put", "pay", "prod/flags/new-checkout", "--type", "application/json", "--value", `{"defaultVariant": "none"}`)
	awaitText(t, flagd.Output, "false <nil>\nrejected: ")
}

func TestFlagdsSchemaRefusesMalformedFlags(t *testing.T) {
	tier.Release(t)
	tier.Program(t, "jq", "Debian: jq")
	s, dir := startStore(t, 1), t.TempDir()
	build(t, "flagd", "flagd", ".") // downloads the schemas
	module, err := exec.Command("go", "list", "-C", "flagd", "-m", "-f", "{{.Dir}}",
		"github.com/open-feature/flagd-schemas").Output()
	must(t, err)
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(strings.TrimSpace(string(module)), "json"))))
	_, err = run(t, dir, s.env(), "sh",
		"-ec", snippet(t, "flags.md", "jq -s")+snippet(t, "flags.md", "put pay base/flags/"))
	must(t, err)
	for rest, valid := range map[string]bool{
		`"state": "ENABLED", "targeting": {"if": [{"ends_with": [{"var": "email"}, "@example.com"]}, "on", null]}`: true,
		`"state": "ENABLED", "targeting": {"ends_with": 1}`:                                                        false,
		`"state": "on"`: false,
	} {
		_, err := run(t, "", s.env(), conclave(t), "put", "pay", "base/flags/other", "--type", "application/json",
			"--value", `{"variants": {"on": true}, "defaultVariant": "on", `+rest+`}`)
		if (err == nil) != valid || (err != nil && !strings.Contains(err.Error(), "schema")) {
			t.Errorf("%s: got %v, want valid: %t", rest, err, valid)
		}
	}
}

func TestFlagdsNodeJSProviderReadsTheAgentsFile(t *testing.T) {
	tier.Release(t)
	npm := tier.Program(t, "npm", "Debian: npm")
	s, dir := startStore(t, 1), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("flagd-node")))
	if out, err := exec.Command(npm, "ci", "--prefer-offline", "--no-update-notifier", "--prefix", dir).
		CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	_, err := run(t, "", s.env(), "sh", "-ec", snippet(t, "flags.md", "put pay base/flags/"))
	must(t, err)
	writeFile(t, dir, "app.js", snippet(t, "flags.md", "FlagdProvider"))
	app := start(t, dir, s.env(), "sh", "-ec", snippet(t, "flags.md", "conclave agent"))
	awaitText(t, app.Output, "new-checkout true\n")
	// The agent would reject this deletion if it emptied the layer.
	_, err = run(t, "", s.env(), "sh", "-ec", snippet(t, "flags.md", "conclave delete"))
	must(t, err)
	awaitText(t, app.Output, "new-checkout false\n")
}
