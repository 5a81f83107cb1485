//go:build linux

package process

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// markerCLI runs conclave as admin in one directory, with NS for the namespace.
type markerCLI struct {
	*cluster
	dir string
}

// run runs a command line and returns its combined output, which must contain want. If want is empty, the
// command must succeed.
func (m markerCLI) run(line, in, want string) string {
	m.t.Helper()
	program, err := cliBinary()
	mustSucceed(m.t, err)
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, strings.Fields(strings.ReplaceAll(line, "NS", namespace))...)
	cmd.Dir, cmd.Stdin = m.dir, strings.NewReader(in)
	cmd.Env = []string{
		"CONCLAVE_ENDPOINT=http://" + m.nodes[0].http, "CONCLAVE_OPS=http://" + m.nodes[0].ops,
		"CONCLAVE_ADMIN_TOKEN=" + adminToken, "CONCLAVE_CLIENT_TOKEN_FILE=" + filepath.Join(m.dir, "token"),
	}
	out, err := cmd.CombinedOutput()
	if !strings.Contains(string(out), want) || (want == "" && err != nil) {
		m.t.Errorf("conclave %s lacks %q:\n%s", line, want, out)
	}
	return string(out)
}

// binaryMarker is a value that JSON carries in base64.
const binaryMarker = secretValue + "\xff"

func hasMarker(text string) bool {
	return strings.Contains(text, secretValue) ||
		strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(binaryMarker)))
}

// fill writes the marker as text, bytes and a member name, with a history, a release and a backup.
func (m markerCLI) fill() (first, second string) {
	mustSucceed(m.t, os.WriteFile(filepath.Join(m.dir, "token"), []byte(adminToken), 0o600))
	m.run("access set NS -", `{"auditReads": true, "sensitive": ["app/secrets/"]}`, "")
	first = strings.TrimSpace(m.run("put NS app/url -", "public-1", ""))
	m.run("put NS app/secrets/db -", secretValue+"-1", "")
	m.run("put NS app/secrets/store -", binaryMarker, "")
	m.run("put NS app/secrets/twice.json - --type text/plain --force", `{"`+secretValue+`": 1, "`+secretValue+`": 2}`, "")
	m.run("put NS app/secrets/open/a - --type application/json", `{"`+secretValue+`": 1}`, "")
	m.run("schema set NS app/secrets/closed/ -", `{"additionalProperties": false}`, "")
	m.run("release create NS v1", "", "")
	m.run("backup save old.gz", "", "saved")
	second = strings.TrimSpace(m.run("put NS app/secrets/db -", secretValue+"-2", ""))
	m.run("put NS app/url -", "public-2", "")
	m.run("delete NS app/secrets/store", "", "")
	return first, second
}

// expectMasking runs each command that displays values with and without --reveal.
func (m markerCLI) expectMasking(first, second string) {
	for line, want := range map[string]string{
		"list NS -o json":                                  "public-2",
		"list NS --release v1 -o yaml":                     "hidden: true",
		"history NS app/secrets/db -o json":                `"hidden":true`,
		"history NS app/secrets/store -o json":             `"hidden":true`,
		"diff NS --from " + first:                          "+ public-2",
		"diff NS --from-release v1":                        "hidden, changed",
		"diff NS --from-release v1 -o json":                "public-2",
		"watch NS --initial --count 2 -o json":             "public-2",
		"watch NS --count 2 -o yaml --from " + first:       "hidden: true",
		"rollback NS --to-release v1 --dry-run":            "hidden, changed",
		"rollback NS --to-release v1 --dry-run -o json":    `"hidden":true`,
		"revert NS --dry-run " + second:                    "hidden, changed",
		"revert NS --dry-run -o json " + second:            `"hidden":true`,
		"rollback NS --to " + first:                        "nothing was changed",
		"backup restore old.gz NS --dry-run":               "hidden, changed",
		"backup restore old.gz NS --dry-run --output json": "hidden, changed",
	} {
		if out := m.run(line, "", want); hasMarker(out) {
			m.t.Errorf("conclave %s shows the marker:\n%s", line, out)
		}
		if out := m.run(line+" --reveal", "", "\n"); !hasMarker(out) {
			m.t.Errorf("conclave %s --reveal hides the marker:\n%s", line, out)
		}
	}
	for _, line := range []string{
		"get NS app/secrets/db", "get NS app/secrets/db -o json", "render NS --prefix app/", "export NS",
	} {
		m.run(line, "", secretValue)
	}
	const manifest = "export NS --prefix app/secrets/open/ --format configmap --name a"
	if out := m.run(manifest, "", "is sensitive, and a manifest would show its value"); hasMarker(out) {
		m.t.Errorf("conclave %s shows the marker:\n%s", manifest, out)
	}
	m.run(manifest+" --reveal", "", secretValue)
}

// expectQuietErrors runs the commands that meet the marker and have no reason to show it.
func (m markerCLI) expectQuietErrors() {
	named := `{"` + secretValue + `": 1}`
	for _, test := range [][3]string{
		{"history NS app/secrets/db", "", "hidden"},
		{"put NS app/secrets/closed/a - --type application/json", named, "/*: is not allowed"},
		{"put NS app/secrets/closed/a - --type application/json --dry-run", `{"a": ` + secretValue, "JSON"},
		{"put NS app/secrets/db - --if-match 1", secretValue, "revision"},
		{"schema set NS app/secrets/open/ -", `{"additionalProperties": false}`, "app/secrets/open/a"},
		{"render NS --prefix app/secrets/ --key twice.json --format yaml", "", "appears twice"},
		{"import NS - --format dotenv --prefix app/secrets/ --dry-run", "db=" + secretValue + "-3\n", "1 would be changed"},
		{"delete NS --prefix app/secrets/ --dry-run", "", "app/secrets/db"},
		{"log NS", "", "(sensitive)"},
		{"log -o json", "", "public-2"},
		{"put NS app/secrets/new.json - --dry-run", `{"` + secretValue + `": 1, "` + secretValue + `": 2}`, "twice"},
		{"readers list NS -o json", "", "accepted"},
	} {
		if out := m.run(test[0], test[1], test[2]); hasMarker(out) {
			m.t.Errorf("conclave %s shows the marker:\n%s", test[0], out)
		}
	}
	put := `{"op": "put", "key": "app/secrets/%s", "type": "application/json", "text": %q}`
	twice := `{"` + secretValue + `": 1, "` + secretValue + `": 2}`
	txn := fmt.Sprintf(`{"namespace": %q, "then": [`+put+", "+put+"]}", namespace, "closed/a", named, "new.json", twice)
	if a := m.call(m.nodes[0], apiCall{token: adminToken, line: "POST /v1/check", body: txn}); !strings.Contains(a.value,
		`"schema"`) || hasMarker(a.value) {
		m.t.Errorf("a check gives %v: %s", a, a.value)
	}
	if a := m.call(m.nodes[0],
		apiCall{token: adminToken, line: "GET /v1/keys/" + namespace + "?search=" + secretValue[:12]}); !a.served() ||
		!strings.Contains(a.value, `"entries":[]`) {
		m.t.Errorf("a search for the marker gives %v", a)
	}
}

// expectConsul starts an adapter without credentials, and returns what it has logged and counted.
func (m markerCLI) expectConsul() string {
	adapter := m.newAgent()
	adapter.args = []string{
		"consul", "--listen", adapter.http, "--status", adapter.ops, "--endpoint", "http://" + m.nodes[0].http,
	}
	adapter.start()
	keys := adapter.http + "/v1/kv/" + namespace
	adapter.awaitPage(keys+"/app/url?raw", "public-2")
	adapter.awaitPage(keys+"/app/secrets/db?raw", "Permission denied")
	adapter.awaitPage(keys+"/app?recurse", "is sensitive")
	m.run("put NS app/sec/ond -", "public-3", "")
	adapter.awaitPage(keys+"/app/sec?keys", "app/sec/ond") // app/sec overlaps the prefix, but app/sec/ doesn't.
	_, metrics, _ := get("http://" + adapter.ops + "/metrics")
	return metrics
}

// expectMaskedApproval enforces the namespace, because approvals need that.
func (m markerCLI) expectMaskedApproval() {
	_, secret, _ := strings.Cut(m.run("access token create lead", "", "conclave_"), "conclave_")
	mustSucceed(m.t, os.WriteFile(filepath.Join(m.dir, "lead"), []byte("conclave_"+secret), 0o600))
	m.run("access set NS -", `{"mode": "enforced", "rules": [{"who": ["token:lead"], "may": ["read", "write"], "keys": [""]}]}`, "")
	m.run("channel set NS live --prefix app/ --approvers token:lead", "", "")
	m.run("rollout start NS live --no-wait", "", "")
	if out := m.run("rollout approve NS live --client-token-file lead", "", "hidden"); hasMarker(out) {
		m.t.Errorf("the approval's preview shows the marker:\n%s", out)
	}
	m.run("rollout approve NS live --client-token-file lead --reveal", "", secretValue)
}

func TestASensitiveValueAppearsOnlyWhereItIsAskedFor(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 1, "--admin-token-file", backupTestFile(t, adminToken), "--log-level", "debug")
	m := markerCLI{c, t.TempDir()}
	first, second := m.fill()
	// Its cleanup searches its log.
	agent := c.newAgent("--to=DIR/app.json", "--reader=a", "--client-token-file", filepath.Join(m.dir, "token"))
	agent.start()
	agent.awaitText("the file", func() string { return agent.read("app.json") }, strings.Contains, secretValue)
	m.run("readers wait NS --revision "+first, "", "")
	m.expectMasking(first, second)
	m.expectQuietErrors()
	pages := m.expectConsul()
	m.expectMaskedApproval()
	const putBroken = "put NS app/secrets/broken - --type application/json"
	broken := `{"` + secretValue + `": ` + secretValue
	pages += m.run(putBroken, broken, "harmful_change")
	pages += m.run(putBroken+" --force", broken, "")
	agent.awaitStatus("app/secrets/broken")
	for _, page := range []string{c.nodes[0].ops + "/metrics", agent.ops + "/metrics", agent.ops + "/status"} {
		status, body, err := get("http://" + page)
		if pages += body; status != 200 {
			t.Errorf("%s: status %d, %v", page, status, err)
		}
	}
	if hasMarker(pages) {
		t.Errorf("a metric or status has the marker:\n%s", pages)
	}
	agent.discard()
	c.expectNoSecretsInLogs()
}
