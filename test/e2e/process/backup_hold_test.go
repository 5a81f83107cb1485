//go:build linux

package process

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const holdOperatorToken = "the-token-of-the-operator"

// heldCaller sends requests with a token and an assertion. Either may be empty.
type heldCaller struct {
	*cluster
	token, assertion string
}

// expect retries "METHOD PATH" while the member starts, then requires a status and a part of the body.
func (h heldCaller) expect(n *node, line, body string, status int, part string) {
	h.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	var got string
	await(h.t, line, func() error {
		sent, err := http.NewRequestWithContext(h.t.Context(), method, "http://"+n.http+path, strings.NewReader(body))
		mustSucceed(h.t, err)
		for name, value := range map[string]string{
			"Authorization": h.token, access.AssertionHeader: h.assertion, "Content-Type": "application/json",
		} {
			if value != "" {
				sent.Header.Set(name, value)
			}
		}
		reply, err := h.http.Do(sent)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		text, err := io.ReadAll(io.LimitReader(reply.Body, 4096))
		if got = fmt.Sprintf("%d %s", reply.StatusCode, text); reply.StatusCode >= 500 &&
			!strings.Contains(got, "ConfigSets") {
			return fmt.Errorf("got %s", got)
		}
		return err
	})
	if !strings.HasPrefix(got, fmt.Sprint(status)) || !strings.Contains(got, part) {
		h.t.Errorf("%s at %s as %q: got %s, want %d and %q", line, n.name, h.assertion, got, status, part)
	}
}

// expectHeld requires that a restored member still blocks this caller: every kind of read gets 503.
func (h heldCaller) expectHeld(n *node) {
	h.t.Helper()
	for line, body := range map[string]string{
		"GET /v1/kv/e2e/k": "", "GET /v1/kv/e2e/k?consistency=local": "", "GET /v1/kv/e2e/absent": "", "GET /v1/keys/e2e": "",
		"GET /v1/render/e2e": "", "GET /v1/watch/e2e": "", "GET /v1/history/e2e/k": "",
		"POST /v1/batch": `{"items": [{"namespace": "e2e", "key": "k"}]}`,
		"POST /v1/txn":   `{"namespace": "e2e", "then": [{"op": "get", "key": "k"}]}`,
	} {
		h.expect(n, line, body, http.StatusServiceUnavailable, `"code":"not_ready","outcome":"rejected","retryable":true`)
	}
}

func TestARestoredMemberHoldsReadersUntilItIsReleased(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	lost := startCluster(t, 1, tokenFile(t)...)
	cli := newBackupCLI(lost)
	lost.awaitPut(lost.nodes[0], "k", "old")
	cli.save(backupBucket)
	lost.nodes[0].kill()

	c := newRestoreCluster(t, 3, "--hold-readers", "1h")
	first, second, third := c.nodes[0], c.nodes[1], c.nodes[2]
	c.start()
	cli.bootstrap(c, backupBucket)
	anonymous, asAdmin := heldCaller{cluster: c}, heldCaller{c, "Bearer " + adminToken, ""}
	set, export := heldCaller{c, "Bearer " + holdOperatorToken, "configsets:e2e/app"},
		heldCaller{c, "Bearer " + holdOperatorToken, "configexports:e2e/app"}
	for _, n := range c.nodes {
		anonymous.expectHeld(n)
		n.kill()
		n.args = append(n.args, "--operator-token-file", backupTestFile(t, holdOperatorToken))
		n.start()
		anonymous.expectHeld(n)
		export.expectHeld(n)
		asAdmin.expect(n, "GET /v1/kv/e2e/k", "", http.StatusOK, "old")
		set.expect(n, "GET /v1/kv/e2e/k", "", http.StatusOK, "old")
		heldCaller{c, set.token, "configchannels:e2e/live"}.expect(n, "GET /v1/kv/e2e/k", "", http.StatusOK, "old")
	}

	set.expect(first, "PUT /v1/kv/e2e/k", `"new"`, http.StatusOK, "")
	await(t, "the release", func() error {
		_, err := second.admin().ChangeStore(t.Context(), admin.StoreChange{ReleaseReaders: true})
		return err
	})
	anonymous.expect(second, "GET /v1/kv/e2e/k?consistency=local", "", http.StatusOK, "new")
	export.expect(second, "GET /v1/kv/e2e/k", "", http.StatusOK, "new")
	anonymous.expectHeld(third)
	for _, n := range c.nodes {
		if status, err := n.status(); err != nil || status.HoldsReaders != (n != second) {
			t.Errorf("%s reports %+v, %v", n.name, status, err)
		}
	}

	third.kill()
	third.args = append(third.args, "--hold-readers", "200ms")
	third.start()
	await(t, "the hold ends by itself", func() error {
		if a := c.localRead(third, "k"); a.value != `"new"` {
			return fmt.Errorf("got %v", a)
		}
		return nil
	})
}
