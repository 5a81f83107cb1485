package compat

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// recordReads saves the successful responses to some reads, without the store's revision.
func (n *node) recordReads(dir string, reads []request) {
	var exchanges []exchange
	for _, r := range reads {
		if a := n.send(n.client, r); a.Status == http.StatusOK {
			delete(a.Header, "Conclave-Revision")
			delete(object(a.Document), "revision")
			delete(object(a.Document), "to") // of a diff
			exchanges = append(exchanges, exchange{Request: r, Answer: a, AnyRevision: true})
		}
	}
	writeFile(n.t, filepath.Join(dir, "reads.json"), compact(exchanges))
}

// expectRecordedReads repeats what recordReads saved.
func (n *node) expectRecordedReads(dir string, atLeast int) {
	var exchanges []exchange
	check(n.t, json.Unmarshal([]byte(readFile(n.t, dir, "reads.json")), &exchanges))
	if len(exchanges) < atLeast {
		n.t.Fatalf("the fixture has %d reads, want at least %d", len(exchanges), atLeast)
	}
	for i := range exchanges {
		addCharset(exchanges[i])
		correctRender(&exchanges[i])
		markOptional(&exchanges[i].Request)
	}
	for _, difference := range n.replay(exchanges) {
		n.t.Error(difference)
	}
}

// addCharset corrects a recorded render as env, which named no charset up to 0.4.0.
// Its bytes and its ETag must stay as they were recorded.
func addCharset(recorded exchange) {
	isEnv := strings.HasPrefix(recorded.Request.Path, "/v1/render/") &&
		strings.Contains(recorded.Request.Path, "format=env")
	if isEnv && recorded.Answer.Header["Content-Type"] == "text/plain" && utf8.Valid(recorded.Answer.Bytes) {
		recorded.Answer.Header["Content-Type"] = "text/plain; charset=utf-8"
	}
}

func mustRun(t *testing.T, line ...string) {
	t.Helper()
	if out, code := run(t, line...); code != 0 {
		t.Fatalf("%q: exit code %d\n%s", line, code, out)
	}
}

func TestReleasedBackupsRestoreWhole(t *testing.T) {
	eachFixture(t, "backups", tier.CI, func(t *testing.T, dir string) {
		n := startNode(t, t.TempDir())
		probes := slices.Concat(n.writeLongLevel7Scenario(), n.writeScenario("saved"),
			n.writeArchiveScenario("saved-archived", ""))
		reads := slices.DeleteFunc(probes, func(r request) bool {
			return r.Method != "GET" || strings.HasPrefix(r.Path, "/v1/usage") // Usage counts the restore's revision.
		})
		token := filepath.Join(t.TempDir(), "token")
		writeFile(t, token, adminToken)
		mustRun(t, "conclave", "backup", "save", filepath.Join(dir, "cfg.backup.gz"), "--ops", n.ops, "--token-file", token)
		n.recordReads(dir, reads)
	}, func(t *testing.T, dir string) {
		restoreBackup(t, filepath.Join(dir, "cfg.backup.gz")).expectRecordedReads(dir, 40)
	})
}

// restoreBackup verifies a backup, and starts a new node from it.
func restoreBackup(t *testing.T, file string) *node {
	t.Helper()
	data, id := t.TempDir(), strings.Repeat("d1", 16)
	mustRun(t, "conclave", "backup", "verify", file)
	return startNodeWith(t, program(t, "node"), data, func(peer string) []string {
		mustRun(t, "node", "restore", file, "--name", "a", "--data-dir", data, "--address", peer, "--cluster-id", id)
		return []string{"--initial-state", "existing", "--cluster-id", id, "--address", peer}
	})
}

// agentUses are the arguments of agents whose program prints what it was given.
var agentUses = map[string][]string{
	"file": {"--prefix", "base/", "--overlay", "prod/", "--format",
		"yaml", "--to", "app.yaml", "--", "cat", "app.yaml"},
	"variables": {"--prefix", "base/", "--names", "keep", "--", "printenv", "db_host", "db_pool"},
}

// level5AgentUses are the uses that 0.3.0 added. Older fixtures lack them.
var level5AgentUses = map[string][]string{
	"key": {"--prefix", "files/", "--key", "app.yaml", "--profile", "prod", "--format", "env",
		"--names", "keep", "--separator", "__", "--", "printenv", "db__pool"},
	"tree":    {"--prefix", "files/", "--to-dir", "conf", "--", "cat", "conf/app.yaml"},
	"channel": {"--prefix", "base/", "--channel", "live", "--to", "app.json", "--", "cat", "app.json"},
}

// runAgent runs an agent with its copies in dir, and returns its program's output.
func runAgent(t *testing.T, dir, endpoint, wait string, use []string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), program(t, "conclave"),
		append([]string{"agent", "pay", "--endpoint", endpoint, "--wait", wait, "--copy", filepath.Join(dir, "copies")},
			use...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), []string{"PATH=" + os.Getenv("PATH")}, &log
	out, err := cmd.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("the agent with %q: %v\n%s", use, err, &log)
	}
	return string(out)
}

// storeHash returns the part of a copy's file name that identifies the agent's only endpoint.
func storeHash(endpoint string) string {
	sum := sha256.Sum256([]byte(endpoint))
	return hex.EncodeToString(sum[:4])
}

// moveCopiesTo renames a fixture's copies as if they had been saved from endpoint. An agent takes no copy of other
// endpoints, and the recorded port may now belong to another program.
func moveCopiesTo(t *testing.T, dir, endpoint string) {
	t.Helper()
	// This endpoint and its hash are those of the fixture of 0.13.0.
	if got, want := storeHash("http://127.0.0.1:24432"), "2554e6de"; got != want {
		t.Fatalf("storeHash() = %s, want %s", got, want)
	}
	folder := filepath.Join(dir, "copies")
	files, err := os.ReadDir(folder)
	check(t, err)
	for _, file := range files {
		if parts := strings.Split(file.Name(), "-"); len(parts) > 1 { // Up to 0.8.0, the name has no store.
			parts[1] = storeHash(endpoint)
			check(t, os.Rename(filepath.Join(folder, file.Name()), filepath.Join(folder, strings.Join(parts, "-"))))
		}
	}
}

func TestTheAgentStartsFromReleasedCopies(t *testing.T) {
	tier.Program(t, "cat", "Debian: coreutils")
	tier.Program(t, "printenv", "Debian: coreutils")
	eachFixture(t, "copies", tier.CI, func(t *testing.T, dir string) {
		n := startNode(t, t.TempDir())
		for key, value := range map[string]string{"base/db/host": `"größe"`, "base/db/pool": "8", "prod/db/pool": "32"} {
			n.expect(201, request{"PUT", "/v1/kv/pay/" + key, nil, value})
		}
		uses := maps.Clone(agentUses)
		maps.Copy(uses, level5AgentUses)
		s := &scenario{node: n}
		s.write(201, "PUT", "/v1/kv/pay/files/app.yaml", "db: {pool: 8}\n---\nspring.profiles: prod\ndb: {pool: 32}\n",
			"Content-Type", "application/yaml")
		s.channel("pay", "live", `{"prefix":"base/"}`, `{"action":"start"}`)
		for name, use := range uses {
			writeFile(t, filepath.Join(dir, name+".txt"), runAgent(t, dir, n.client, "10s", use))
		}
	}, func(t *testing.T, dir string) {
		uses := maps.Clone(agentUses)
		if _, err := os.Stat(filepath.Join(dir, "channel.txt")); err == nil {
			maps.Copy(uses, level5AgentUses)
		}
		endpoint := "http://" + harness.Address(t)
		moveCopiesTo(t, dir, endpoint)
		for name, use := range uses {
			if got, want := runAgent(t, dir, endpoint, "200ms", use), readFile(t, dir, name+".txt"); got != want {
				t.Errorf("%s: the program got %q, want %q", name, got, want)
			}
		}
	})
}
