package node

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestMissingForWrites(t *testing.T) {
	type ids = []raft.MemberID
	members := []raft.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "c"}, {ID: 4, Name: "d"}}
	for _, test := range []struct {
		name                        string
		leader                      raft.MemberID
		voters, outgoing, connected ids
		want                        string
	}{
		{"sole voter", 1, ids{1}, nil, nil, ""},
		{"leader with a majority", 1, ids{1, 2, 3}, nil, ids{3}, ""},
		{"leader with only a learner", 1, ids{1, 2, 3}, nil, ids{4}, "b c"},
		{"leader without the outgoing majority", 1, ids{1, 2, 3}, ids{1, 2}, ids{3}, "b"},
		{"follower with its leader", 2, ids{1, 2, 3}, nil, ids{2}, ""},
		{"follower without its leader", 2, ids{1, 2, 3}, nil, ids{3}, "b"},
		{"no leader", raft.NoMember, ids{1, 2, 3}, nil, ids{2, 3}, "a leader (none is known)"},
		{"connected leader outside the membership", 5, ids{1, 2, 3}, nil, ids{5}, ""},
		{"disconnected leader outside the membership", 5, ids{1, 2, 3}, nil, ids{2, 3}, raft.MemberID(5).String()},
	} {
		connected := map[raft.MemberID]bool{1: true}
		for _, id := range test.connected {
			connected[id] = true
		}
		m := &raft.Membership{Members: members, Voters: test.voters, Outgoing: test.outgoing}
		if got := strings.Join(missingForWrites(1, test.leader, m, connected), " "); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// proxyPeerPort relays connections to a peer port. Once logsWork ends, it closes all log connections.
func proxyPeerPort(logsWork context.Context, listener net.Listener, target string) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go relayPeerConnection(logsWork, conn, target)
	}
}

func relayPeerConnection(logsWork context.Context, conn net.Conn, target string) {
	defer conn.Close()
	var consumed bytes.Buffer
	frame, err := wire.NewReader(io.TeeReader(conn, &consumed), wire.MaxHelloBytes).Next()
	if err != nil {
		return
	}
	if hello, _, _ := frame.HelloGossip(); hello.Purpose == wire.PurposeLog {
		if logsWork.Err() != nil {
			return
		}
		context.AfterFunc(logsWork, func() { conn.Close() })
	}
	upstream, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		io.Copy(upstream, io.MultiReader(&consumed, conn))
		upstream.Close()
	}()
	io.Copy(conn, upstream)
}

func TestQuorumProbeFailsWithoutLogConnections(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	logsWork, breakLogs := context.WithCancel(t.Context())
	defer breakLogs()
	var proxies []string
	for i := range 3 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		proxies = append(proxies, listener.Addr().String())
		go proxyPeerPort(logsWork, listener, c.at(i, 1))
	}
	c.editOptions = func(_ int, o *Options) {
		for i, proxy := range proxies {
			o.InitialPeers[i].Address = proxy
		}
		// After an election, reads would fail too.
		o.ElectionTimeoutMin = 2 * time.Second
		o.ElectionTimeoutMax = 4 * time.Second
	}
	for i := range 3 {
		c.start(i)
		defer c.stop(i)
	}
	for i := range 3 {
		c.await(i, 2, "/readyz", http.StatusOK, "")
		c.await(i, 2, "/quorumz", http.StatusOK, "")
	}
	c.put(0, "key", "value")
	c.awaitEqualStates()
	breakLogs()
	for i := range 3 {
		c.await(i, 2, "/quorumz", http.StatusServiceUnavailable, "writes lack a connection to n")
		c.await(i, 0, "/v1/kv/test/key", http.StatusOK, "value")
	}
}
