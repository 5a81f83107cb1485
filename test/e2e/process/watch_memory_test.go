//go:build linux

package process

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Go doubles a stack that is a few bytes too small. So one more call on the way to the socket can add a sixth to the
// memory of every watch. The sizes of call frames depend on the architecture and on the version of Go.
func TestWatchOverTLSKeepsASmallStack(t *testing.T) {
	tier.Long(t)
	const count = 1000
	// A stack has 4 KiB or 8 KiB. The rest of the limit covers the node's other goroutines.
	const limit = 6 << 10
	const stacks = "go_memstats_stack_inuse_bytes"
	needFiles(t, count)
	f := newTLSFleet(newCluster(t, 1, tokenFile(t)...))
	n := f.nodes[0]
	before := n.metric(t, stacks)
	token := f.issuer.Token("shop/reader")
	var watches []*bufio.Scanner
	for range count {
		watches = append(watches, f.watch(n, token))
	}
	f.change(n)
	for _, event := range []string{"change", "bookmark"} {
		for _, lines := range watches {
			skipToEvent(t, lines, event)
		}
		each := (n.metric(t, stacks) - before) / count
		t.Logf("after a %s, a watch has %.0f bytes of stack", event, each)
		if each > limit {
			t.Errorf("want at most %d bytes after a %s", limit, event)
		}
	}
}

// watch opens a watch over TLS, and returns its lines.
func (f *tlsFleet) watch(n *node, token string) *bufio.Scanner {
	f.t.Helper()
	conn, err := tls.Dial("tcp", httpsOf(n), f.config)
	if err != nil {
		f.t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(4 * waitTimeout)) // It only keeps a failing test from hanging.
	fmt.Fprintf(conn, "GET /v1/watch/fleet?prefix=app/ HTTP/1.1\r\nHost: localhost\r\n")
	fmt.Fprintf(conn, "Authorization: Bearer %s\r\n\r\n", token)
	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		conn.Close()
		reply.Body.Close()
	})
	if reply.StatusCode != http.StatusOK {
		f.t.Fatalf("a watch got %s, want 200", reply.Status)
	}
	return bufio.NewScanner(reply.Body)
}

func skipToEvent(t *testing.T, lines *bufio.Scanner, event string) {
	t.Helper()
	for lines.Scan() {
		if lines.Text() == "event: "+event {
			return
		}
	}
	t.Fatalf("a watch ended before a %s: %v", event, lines.Err())
}
