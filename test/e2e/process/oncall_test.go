//go:build linux

package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A webhookReceiver records webhook messages. While it is stalled, it reads a message but never acknowledges it.
type webhookReceiver struct {
	mu             sync.Mutex
	stalled        bool
	seen, messages []string
}

func (c *webhookReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct{ Text string }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil || r.Header.Get("Content-Type") != "application/json" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	stalled := c.stalled
	if c.seen = append(c.seen, body.Text); !stalled {
		c.messages = append(c.messages, body.Text)
	}
	c.mu.Unlock()
	if stalled {
		<-r.Context().Done()
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (c *webhookReceiver) stall(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stalled = on
}

func (c *webhookReceiver) await(t *testing.T, list *[]string, part string) {
	t.Helper()
	await(t, "the webhook gets "+part, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if text := strings.Join(*list, "\n"); !strings.Contains(text, part) {
			return errors.New(text)
		}
		return nil
	})
}

func TestWebhookGetsRolloutEventsDespiteKills(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	const secret = "hunter2"
	c := startCluster(t, 3, tokenFile(t)...)
	c.setAccess("/v1/access/e2e", &access.Document{Mode: access.Enforced, Sensitive: []string{"app/secret/"}})
	c.awaitCall(apiCall{
		token: adminToken,
		line:  "PUT /v1/channels/e2e/live",
		body:  `{"prefix":"app/","approvers":["serviceaccounts:shop"]}`,
	})
	program, err := cliBinary()
	mustSucceed(t, err)
	webhook := new(webhookReceiver)
	receiver := httptest.NewServer(webhook)
	defer receiver.Close()
	follower := c.newAgent()
	defer follower.discard()
	follower.write("url", receiver.URL)
	follower.write("token", adminToken)
	connection := []string{endpointFlag(c.nodes), "--admin-token-file", follower.path("token"), "--timeout=1m"}
	follower.args = append([]string{"log", "--follow", "--webhook-file", follower.path("url"),
		"--state", follower.path("state")}, connection...)
	follower.start()
	follower.awaitText("the first position", func() string { return follower.read("state") }, strings.HasSuffix, "\n")
	conclave := c.commandLine(program, connection...)

	rounds := tier.Size(1, 5) // Each kills log --follow and the leader once.
	var want []string
	for round := range rounds {
		conclave("", "put", namespace, "app/secret/pin", "--value", fmt.Sprint(secret, round),
			"--reason", fmt.Sprintf("put %d!", round))
		webhook.await(t, &webhook.messages, fmt.Sprintf("put %d!", round))
		webhook.stall(true)
		conclave("", "rollout", "start", namespace, "live", "--no-wait", "--reason", fmt.Sprintf("start-%d!", round))
		webhook.await(t, &webhook.seen, fmt.Sprintf("start-%d!", round))
		follower.kill() // It dies in the middle of a delivery.
		webhook.stall(false)
		follower.start()
		webhook.await(t, &webhook.messages, fmt.Sprintf("start-%d!", round))
		leader := c.awaitLeader(c.nodes)
		leader.kill()
		c.awaitLeader(c.without(leader.name))
		conclave("", "rollout", "withdraw", namespace, "live", "--reason", fmt.Sprintf("stop-%d! @channel", round))
		webhook.await(t, &webhook.messages, fmt.Sprintf("stop-%d!", round))
		leader.start()
		leader.awaitReady()
		want = append(want, fmt.Sprintf("start-%d!", round), "waits for approval",
			fmt.Sprintf("stop-%d!", round), "was withdrawn")
	}
	follower.kill()
	receiver.Close()
	got := regexp.MustCompile(`st\w+-\d+!|waits for approval|was withdrawn`).
		FindAllString(strings.Join(slices.Compact(webhook.messages), "\n"), -1)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	log, err := os.ReadFile(follower.log)
	mustSucceed(t, err)
	if sent := strings.Join(webhook.seen, "\n"); strings.Contains(sent+string(log), secret) ||
		strings.Contains(sent, "@channel") || !strings.Contains(sent, "secret/pin (sensitive)") {
		t.Errorf("the webhook got\n%s\nand the log has\n%s", sent, log)
	}
	t.Logf("%d rounds: the receiver took %d messages of %d attempts", rounds, len(webhook.messages), len(webhook.seen))
}

func TestLogWorksBetweenThisVersionAndRelease(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	program, err := cliBinary()
	mustSucceed(t, err)
	c := startCluster(t, 1)
	conclave, released := c.commandLine(program), c.commandLine(compat.UpgradeBase().Program(t, "conclave"))
	conclave("", "put", namespace, "app/v", "--value", "good")
	conclave("", "channel", "set", namespace, "live", "--prefix", "app/")
	released("", "rollout", "start", namespace, "live")
	released("", "put", namespace, "app/v", "--value", "bad")
	released("", "rollout", "start", namespace, "live", "--now")
	released("", "rollout", "undo", namespace, "live", "--reason", "latency rose")
	for _, got := range []string{conclave("", "log"), released("", "log")} {
		if strings.Count(got, "channel live: release ") != 3 || !strings.Contains(got, "latency rose\n    channel live: ") {
			t.Errorf("the log is\n%s\nwant three releases and the reason of the undo", got)
		}
	}

	old := newCluster(t, 1)
	old.nodes[0].program = releasedNode(t)
	old.start()
	old.awaitReady()
	old.commandLine(program)("", "put", namespace, "k", "--value", "v")
	if got := old.commandLine(program)("", "log"); !strings.Contains(got, "created k: v") {
		t.Errorf("with a released node, the log is\n%s", got)
	}
}

func TestTheNodeAndTheAgentTellSystemdWhenTheyAreReady(t *testing.T) {
	runInParallel(t)
	dir, err := os.MkdirTemp("", "notify") // A socket's path is short.
	mustSucceed(t, err)
	defer os.RemoveAll(dir)
	socket, err := net.ListenPacket("unixgram", filepath.Join(dir, "socket"))
	mustSucceed(t, err)
	defer socket.Close()
	expectReady := func(n *node) {
		t.Helper()
		message := make([]byte, 64)
		mustSucceed(t, socket.SetReadDeadline(time.Now().Add(waitTimeout)))
		size, _, err := socket.ReadFrom(message)
		mustSucceed(t, err)
		if status, _, err := get("http://" + n.ops + "/readyz"); string(message[:size]) != "READY=1" ||
			status != http.StatusOK {
			t.Errorf("%s sent %q while /readyz gives %d, %v", n.name, message[:size], status, err)
		}
		if _, body, _ := get("http://" + n.ops +
			"/metrics"); !regexp.MustCompile(`conclave_build_info{goversion="go.+",version=".+"} 1`).MatchString(body) {
			t.Errorf("%s has no build info", n.name)
		}
	}
	c := newCluster(t, 1)
	c.nodes[0].env = append(c.nodes[0].env, "NOTIFY_SOCKET="+socket.LocalAddr().String())
	c.start()
	expectReady(c.nodes[0])
	c.awaitPut(c.nodes[0], "app/mode", "on")
	a := c.newAgent("--to=DIR/app.json")
	a.env = append(a.env, "NOTIFY_SOCKET="+socket.LocalAddr().String())
	a.start()
	if expectReady(a.node); !strings.Contains(a.read("app.json"), "on") {
		t.Error("the agent was ready before its file")
	}
}
