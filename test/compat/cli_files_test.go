package compat

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// In a recorded contexts file, these placeholders replace the values that differ between runs.
const (
	endpointMark = "http://recorded.invalid"
	homeMark     = "/recorded-home"
)

// asUser runs the command line for a user whose files are in home, and returns its output.
func asUser(t *testing.T, home string, args ...string) string {
	t.Helper()
	path := program(t, "conclave") // The build doesn't count against the timeout.
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	var log strings.Builder
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = home
	cmd.Env = []string{"XDG_CONFIG_HOME=" + home}
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("conclave %q: %v\n%s", args, err, &log)
	}
	return string(out)
}

func TestReleasedContextsStillReachTheirCluster(t *testing.T) {
	const file = "conclave/contexts.json"
	eachFixture(t, "contexts", tier.CI, func(t *testing.T, dir string) {
		home, err := filepath.EvalSymlinks(t.TempDir())
		check(t, err)
		for _, name := range []string{"token", "ca.crt", "tls.crt", "tls.key"} {
			writeFile(t, filepath.Join(home, name), "A context holds only this file's name.")
		}
		asUser(t, home, "context", "set", "secure", "--endpoint", "https://a.invalid:8443,https://b.invalid:8443",
			"--ca", "ca.crt", "--cert", "tls.crt", "--cert-key", "tls.key")
		asUser(t, home, "context", "set", "prod", "--endpoint", endpointMark, "--client-token-file", "token")
		asUser(t, home, "context", "use", "prod")
		writeFile(t, filepath.Join(dir, file), strings.ReplaceAll(readFile(t, home, file), home, homeMark))
	}, func(t *testing.T, home string) {
		n := startNode(t, t.TempDir())
		n.expect(201, request{"PUT", "/v1/kv/pay/db", headers{"Content-Type": textType}, "guarded"})
		n.expect(201, request{"PUT", "/v1/access/pay", asAdmin, `{"mode":"enforced"}`})
		n.expect(401, gets("/v1/kv/pay/db")[0])
		saved := strings.NewReplacer(endpointMark, n.client, homeMark, home).Replace(readFile(t, home, file))
		writeFile(t, filepath.Join(home, file), saved)
		writeFile(t, filepath.Join(home, "token"), adminToken)

		if listed := asUser(t, home, "context", "list"); !strings.Contains(listed, n.client) ||
			!strings.Contains(listed, "*") {
			t.Fatalf("no current context names %s:\n%s", n.client, listed)
		}
		if got := asUser(t, home, "get", "pay", "db"); strings.TrimSpace(got) != "guarded" {
			t.Errorf("the current context read %q", got)
		}
		asUser(t, home, "context", "use", "prod") // This writes the file again.
		expectFieldsKept(t, readFile(t, home, file), saved)
	})
}

// expectFieldsKept requires that a JSON text has every field of a recorded one, with the same value.
func expectFieldsKept(t *testing.T, text, recordedText string) {
	t.Helper()
	var got, want any
	check(t, json.Unmarshal([]byte(text), &got))
	check(t, json.Unmarshal([]byte(recordedText), &want))
	if !extends(got, want) {
		t.Errorf("a field was lost or changed:\n got %s\nwant %s", compact(got), compact(want))
	}
}

// A follower is a process of conclave log --follow.
type follower struct {
	t         *testing.T
	revisions *json.Decoder
	stop      func()
}

func startFollower(t *testing.T, n *node, state string) *follower {
	t.Helper()
	path := program(t, "conclave")
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	cmd := exec.CommandContext(ctx, path, "log", "--follow", "--state", state, "-o", "json", "--endpoint", n.client)
	cmd.Env = []string{}
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	stop := func() {
		cancel()
		cmd.Wait()
	}
	t.Cleanup(stop)
	return &follower{t: t, revisions: json.NewDecoder(out), stop: stop}
}

// expectNext requires that the next revision that the follower prints contains a text.
func (f *follower) expectNext(want string) {
	f.t.Helper()
	var revision json.RawMessage
	check(f.t, f.revisions.Decode(&revision))
	if !strings.Contains(string(revision), want) {
		f.t.Errorf("the follower printed %s, want %s", revision, want)
	}
}

func TestAFollowerResumesFromAReleasedState(t *testing.T) {
	put := func(n *node, keys ...string) {
		for _, key := range keys {
			n.expect(201, request{"PUT", "/v1/kv/pay/" + key, nil, "1"})
		}
	}
	eachFixture(t, "followers", tier.CI, func(t *testing.T, dir string) {
		// The state identifies its store, so the fixture includes the data directory.
		n := startNode(t, filepath.Join(dir, "data"))
		put(n, "old", "delivered")
		state := filepath.Join(dir, "state")
		f := startFollower(t, n, state)
		awaitFile(t, state)
		f.stop()
		n.stop(syscall.SIGTERM)
	}, func(t *testing.T, dir string) {
		state := readFile(t, dir, "state")
		data := filepath.Join(dir, "data")
		_, err := os.Stat(data)
		hasStore := err == nil
		n := startNode(t, data)
		if !hasStore { // The state of 0.4.0 names only the cluster's ID.
			put(n, "old", "delivered")
		}
		put(n, "missed", "new")
		f := startFollower(t, n, filepath.Join(dir, "state"))
		f.expectNext(`"missed"`)
		f.expectNext(`"new"`)

		// The state also names its cluster, so the follower notices another one.
		other := startNodeWith(t, program(t, "node"), t.TempDir(), func(peer string) []string {
			return []string{"--cluster-id", strings.Repeat("e2", 16), "--initial-peers", "a=" + peer}
		})
		put(other, "a", "b", "c")
		writeFile(t, filepath.Join(dir, "second"), state)
		startFollower(t, other, filepath.Join(dir, "second")).expectNext(`"gap"`)
	})
}

func awaitFile(t *testing.T, path string) {
	t.Helper()
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if _, err := os.Stat(path); err == nil {
			return
		}
	}
	t.Fatalf("%s doesn't exist after %v", path, timeout)
}
