package cli

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// frozenEndpoint returns an endpoint that accepts connections and never answers.
func frozenEndpoint(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return "http://" + listener.Addr().String()
}

// refusingKeys returns a proxy for a node that refuses every request with an idempotency key.
func refusingKeys(t *testing.T, node string, refusal http.HandlerFunc) string {
	t.Helper()
	target, err := url.Parse(node)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Idempotency-Key") != "" {
			refusal(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

var keysFull = refuse(429, `"code":"idempotency_full","outcome":"rejected","retryable":true`)

// keyedCommands generate an idempotency key and name it. They succeed in this order.
var keyedCommands = []struct{ args, in string }{
	{"put pay k -", "v"},
	{"txn pay -", `{"then":[{"op":"put","key":"t","text":"1","type":"text/plain"}]}`},
	{"rollback pay --to 1 --yes", ""},
	{"schema put pay db/ -", "{}"},
	{"schema delete pay db/", ""},
	{"delete pay k", ""},
}

func TestCommandsPassOverAFrozenMember(t *testing.T) {
	tier.Long(t)
	endpoints := frozenEndpoint(t) + "," + startNode(t)
	for _, c := range []struct{ args, want string }{
		{"put pay k --type application/json --value {}", "1\n"},
		{`patch pay k --if-match * --value {"a":1}`, "2\n"},
		{"list pay --names", "k\n"},
	} {
		if got := runCommand(t.Context(), endpoints, "", strings.Fields(c.args)...); got != (runResult{exitOK, c.want, ""}) {
			t.Errorf("%s: %+v, want %q", c.args, got, c.want)
		}
	}
}

func TestAnAbandonedWriteNamesTheKeyThatItSent(t *testing.T) {
	named := regexp.MustCompile(`--idempotency-key (\w+)`)
	for _, c := range keyedCommands {
		var key atomic.Value
		got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet { // put reads the media type first
				refuse(404, `"code":"key_not_found"`)(w, r)
				return
			}
			switch first := key.Swap(r.Header.Get("Idempotency-Key")); {
			case first == nil:
				refuse(504, `"code":"outcome_unknown","outcome":"unknown"`)(w, r)
				return
			case first != key.Load():
				t.Errorf("%s: a write that may have been applied was resent with the key %q", c.args, key.Load())
			}
			refuse(507, `"code":"memory_full","outcome":"rejected"`)(w, r)
		}, c.in, strings.Fields(c.args)...)
		if match := named.FindStringSubmatch(got.err); got.status != exitUnknown || match == nil || match[1] != key.Load() {
			t.Errorf("%s: %+v, want status 5 and the key %v", c.args, got, key.Load())
		}
	}
}

func TestAGeneratedKeyNeverMakesAWriteFail(t *testing.T) {
	for _, refusal := range []http.HandlerFunc{keysFull, refuse(507, `"code":"memory_full","outcome":"rejected"`)} {
		endpoint := refusingKeys(t, startNode(t), refusal)
		for i, c := range keyedCommands {
			got := runCommand(t.Context(), endpoint, c.in, strings.Fields(c.args)...)
			if got.status != exitOK || got.err != "" || !strings.HasPrefix(got.out, fmt.Sprint(i+1)) {
				t.Errorf("%s: %+v, want revision %d", c.args, got, i+1)
			}
		}
		if got := runCommand(t.Context(), endpoint, "v", "put", "pay", "k",
			"-", "--idempotency-key", "mine", "--timeout", "200ms"); got.status == exitOK {
			t.Errorf("the user's own key was dropped: %+v", got)
		}
	}
}

func TestAnImportDoesNotRecreateAKeyDeletedWhileItsAnswerWasLost(t *testing.T) {
	for roomForKeys, status := range map[bool]int{true: exitChanged, false: exitUnknown} {
		real := startNode(t)
		c := newTestClient(t, real)
		var lost atomic.Bool
		endpoint := newPutProxy(t, real, func() bool {
			if lost.Swap(true) {
				return true
			}
			if _, err := c.Delete(t.Context(), "pay", "a", client.DeleteOptions{}); err != nil {
				t.Error(err)
			}
			return false
		})
		if !roomForKeys {
			endpoint = refusingKeys(t, endpoint, keysFull)
		}
		got := runCommand(t.Context(), endpoint, threeBatches(), "import", "pay", "-")
		if keys := storedLines(t, c, "pay"); got.status != status || len(keys) != 0 {
			t.Errorf("room for keys %v: %+v and the store holds %q, want status %d and nothing", roomForKeys, got, keys, status)
		}
	}
}

func TestMembersFindsTheSuccessorOfAFrozenLeader(t *testing.T) {
	var asked atomic.Bool
	successor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := `{"name":"b","role":"Follower","leader":"a","term":1}`
		if asked.Swap(true) {
			status = `{"name":"b","role":"Leader","leader":"b","term":2}`
		}
		answer(t, "GET /admin/v1/status", status)(w, r)
	}))
	defer successor.Close()
	if got := runCommand(t.Context(), frozenEndpoint(t)+","+successor.URL, "",
		"members", "list"); !strings.Contains(got.out, "b, term 2") {
		t.Errorf("got %+v, want the new leader", got)
	}
}

func TestSnapshotReachesTheMembersBehindAFrozenOne(t *testing.T) {
	healthy := httptest.NewServer(answer(t, "POST /admin/v1/snapshot", `{"index":7}`))
	defer healthy.Close()
	got := runCommand(t.Context(), frozenEndpoint(t)+","+healthy.URL, "", "members", "snapshot", "--timeout", "2s")
	if got.status != exitFailure || !strings.Contains(got.out, "snapshot at index 7") {
		t.Errorf("got %+v, want one snapshot and a failure", got)
	}
}

func TestVerifyGivesUpOnAFrozenMemberBeforeItsTimeout(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	got := runCommand(t.Context(), frozenEndpoint(t), "", "members", "verify", "--timeout", "10m")
	if got.status != exitFailure || !strings.Contains(got.err, "didn't respond") {
		t.Errorf("got %+v, want a failure that names the cause", got)
	}
}

func TestMembersListShowsParkedAndFullMembers(t *testing.T) {
	leader := httptest.NewServer(answer(t, "GET /admin/v1/status",
		`{"role":"Leader","members":[{"memberID":"1","name":"b","progress":"replicate","parked":true,"diskFull":true}]}`))
	defer leader.Close()
	if got := runCommand(t.Context(), leader.URL, "", "members",
		"list"); !strings.Contains(got.out, "replicate, parked, disk full") {
		t.Errorf("members list: got %+v, want a parked member with a full disk", got)
	}
}
