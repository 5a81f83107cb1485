package node

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// runReady starts the nodes, waits until they are ready, and returns a function that stops them.
func (c *testCluster) runReady() (stop func()) {
	c.t.Helper()
	for i := range 3 {
		c.start(i)
	}
	for i := range 3 {
		c.await(i, 2, "/readyz", http.StatusOK, "")
	}
	return func() {
		for i := range 3 {
			c.stop(i)
		}
	}
}

// copied returns nodes on other ports, with copies of c's data directories.
func (c *testCluster) copied() *testCluster {
	c.t.Helper()
	clone := newTestCluster(c.t)
	for i := range 3 {
		if err := os.CopyFS(clone.dir(i), os.DirFS(c.dir(i))); err != nil {
			c.t.Fatal(err)
		}
	}
	return clone
}

func TestCopiedDataDirReportsCauseAndRemedy(t *testing.T) {
	c := newTestCluster(t)
	c.runReady()()
	clone := c.copied()
	clone.editOptions = func(i int, o *Options) {
		if i == 0 { // its settings were copied too
			o.InitialPeers = c.options(i).InitialPeers
		}
	}
	defer c.runReady()()
	for i := range 3 {
		clone.start(i)
		clone.await(i, 2, "/readyz", http.StatusServiceUnavailable, "another process answers as this member at "+c.at(i, 1))
		clone.await(i, 2, "/readyz", http.StatusServiceUnavailable, "node recover")
		clone.stop(i)
	}
}

func TestACopySendsOnlyProbesWhileItsOriginalIsDown(t *testing.T) {
	c := newTestCluster(t)
	c.runReady()()
	peer, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: c.ports[1][1]})
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	clone := c.copied()
	clone.start(0)
	defer clone.stop(0)
	clone.await(0, 2, "/readyz", http.StatusServiceUnavailable, "doesn't lead to this node at "+clone.at(0, 1))
	clone.await(0, 2, "/readyz", http.StatusServiceUnavailable, "conclave members remove")
	_ = peer.SetDeadline(time.Now().Add(time.Minute))
	for range 4 { // these span several election timeouts
		conn, err := peer.Accept()
		if err != nil {
			t.Fatal(err)
		}
		frame, err := wire.NewReader(conn, wire.MaxHelloBytes).Next()
		conn.Close()
		if err != nil {
			t.Fatal(err)
		}
		if hello, _, err := frame.HelloGossip(); err != nil || hello.Purpose != wire.PurposeProbe {
			t.Fatalf("the copy opened a %v connection: %v", hello.Purpose, err)
		}
	}
}

func TestCopyGuardAcceptsAliases(t *testing.T) {
	c := newTestCluster(t)
	c.runReady()()
	c.editOptions = func(i int, o *Options) { o.Address = fmt.Sprint("localhost:", c.ports[i][1]) }
	c.runReady()()
}
