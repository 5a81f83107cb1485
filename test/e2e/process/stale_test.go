//go:build linux

package process

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// watchOneEvent opens a watch. The returned function waits for its first event that is no bookmark.
func (c *cluster) watchOneEvent(n *node, from uint64) func() sentEvent {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	c.t.Cleanup(cancel)
	response, err := c.watchFrom(ctx, n, from)
	mustSucceed(c.t, err)
	return func() sentEvent {
		c.t.Helper()
		defer response.Body.Close()
		event, err := skipBookmarks(bufio.NewReader(response.Body))
		mustSucceed(c.t, err)
		return event
	}
}

// skipBookmarks returns the next event of another kind from a stream of watchFrom.
func skipBookmarks(stream *bufio.Reader) (sentEvent, error) {
	for {
		event, err := readWatchEvent(stream, true)
		if err != nil || event.Event != "bookmark" {
			return event, err
		}
	}
}

func TestStaleMemberForwardsAndRecovers(t *testing.T) {
	tier.CI(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := newPartialPartition(t, 3)
	p.form()
	old := p.read(p.stale, "app/mode")
	nextEvent := p.watchOneEvent(p.stale, old.revision)
	longPoll := make(chan apiResponse, 1)
	go func() {
		longPoll <- send(p.http, "http://"+p.stale.http, waitTimeout, apiCall{
			line:   "GET " + keyPath + "app/mode?wait=10m",
			header: map[string]string{"If-None-Match": old.header.Get("ETag")},
		})
	}()
	p.awaitWatches(p.stale, 2)

	p.cut()
	p.put(p.leader, "app/mode", "new")
	p.expectForwarded("a read right after the cut", p.read(p.stale, "app/mode"), "new")
	p.expectForwarded("a long poll from before the cut", <-longPoll, "new")
	if got := nextEvent(); got.Event != "bye" || got.Reason != "too_stale" {
		t.Errorf("a watch from before the cut: got %+v, want bye with too_stale", got)
	}
	p.stale.awaitUnready()
	p.stale.expectProbePasses("/livez")
	p.expectForwarded("a read at the unready member", p.read(p.stale, "app/mode"), "new")
	if got := p.localRead(p.stale, "app/mode"); got.value != "old" {
		t.Errorf("a local read: got %v, want the old value", got)
	}
	write := p.do(p.stale, request{method: http.MethodPut, key: "app/mode", value: "refused", timeout: waitTimeout})
	if write.problem == nil || write.problem.Code != "too_stale" || write.problem.Outcome != "rejected" {
		t.Errorf("a write: got %v, want too_stale with the outcome rejected", write)
	}

	p.heal()
	p.stale.awaitReady()
	p.awaitOwnRead(p.stale, "app/mode", "new")
}

// Two members are stale and reach each other. Each must find the one current peer among four.
func TestForwardingWithFiveMembers(t *testing.T) {
	tier.Long(t)
	if !insideOwnNetwork(t) {
		return
	}
	p := newPartialPartition(t, 5)
	p.form()
	l := startLoad(t, p.cluster, requestTimeout)
	l.awaitWrites(20)
	staleHosts, unreachableHosts := []int{0, 4}, []int{2, 3}
	p.network.cut(staleHosts, unreachableHosts)
	for _, host := range staleHosts {
		n := p.nodes[host]
		n.awaitUnready()
		for i := range 10 {
			value := fmt.Sprint(n.name, i)
			p.put(p.leader, "app/mode", value)
			p.expectForwarded("a read at node "+n.name, p.read(n, "app/mode"), value)
		}
	}
	l.awaitWrites(100)
	p.network.heal(staleHosts, unreachableHosts)
	p.awaitReady()
	l.awaitWrites(20)
	l.finish(t)
}

func TestSingleMemberStaysCurrent(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	// This covers the 2 s until a member is stale, and the 2 s over which it then ends its watches.
	const longEnough = 5 * time.Second
	c := startCluster(t, 1)
	n := c.nodes[0]
	nextEvent := c.watchOneEvent(n, c.put(n, "app/mode", "old"))
	time.Sleep(longEnough)
	if got := n.metric(t, "conclave_stale"); got != 0 {
		t.Errorf("conclave_stale of an idle member: got %v, want 0", got)
	}

	n.signal(syscall.SIGSTOP)
	time.Sleep(longEnough)
	n.signal(syscall.SIGCONT)
	n.expectProbePasses("/readyz")
	if got := c.read(n, "app/mode"); got.value != "old" {
		t.Errorf("a read after the pause: got %v, want the value", got)
	}
	time.Sleep(longEnough)
	revision := c.put(n, "app/mode", "new")
	if got := nextEvent(); got.Event != "change" || got.Revision != revision {
		t.Errorf("a watch from before the pause: got %+v, want the change of revision %d", got, revision)
	}
}
