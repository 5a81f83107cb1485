package node

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/httpserver"
	"github.com/conclave-dev/conclave/internal/node/clientport"
	"github.com/conclave-dev/conclave/internal/node/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestARestoreInShortMemoryWaitsForTheSnapshotBeingWritten(t *testing.T) {
	n := &node{state: config.NewState(), replicator: new(replicator), options: Options{MemoryLimit: 512 << 20}}
	n.state.Apply(1, config.Stamp{}, config.Origin{}, nil)
	m := n.machine()
	var saved bytes.Buffer
	if err := m.Snapshot()(&saved); err != nil {
		t.Fatal(err)
	}
	disk, file := io.Pipe()
	defer disk.Close()
	go m.Snapshot()(file)
	disk.Read(make([]byte, 1)) // The write has begun, and blocks.
	restored := make(chan error, 1)
	go func() { restored <- m.Restore(&saved) }()
	select {
	case <-restored:
		t.Fatal("the new state was loaded while a snapshot held the old one")
	case <-time.After(100 * time.Millisecond):
	}
	disk.Close()
	if err := <-restored; err != nil || n.state.Fault() != nil {
		t.Errorf("restore: %v; fault: %v", err, n.state.Fault())
	}
}

// budgetWithIdleClients returns a memory budget whose client port is full of idle connections.
func budgetWithIdleClients(t *testing.T, clients int) *memoryBudget {
	state := config.NewState()
	store, err := config.NewStore(state, new(replicator), config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	api, err := httpapi.New(httpapi.Options{Store: store, Cluster: clusterView{}})
	if err != nil {
		t.Fatal(err)
	}
	ports := &clientport.Ports{API: api, Connections: httpserver.NewConnections(clients)}
	server := httptest.NewUnstartedServer(api)
	server.Listener = ports.Connections.Listen(server.Config, server.Listener)
	server.Start()
	t.Cleanup(server.Close)
	for range clients {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if open, _ := ports.Connections.Open(); open == clients {
			return &memoryBudget{options: &Options{Logger: slog.New(slog.DiscardHandler)}, state: state, ports: ports}
		} else if time.Now().After(deadline) {
			t.Fatalf("the server accepted %d of %d connections", open, clients)
		}
	}
}

func TestIdleClientsAreShedOnlyUnderLastingOrCriticalPressure(t *testing.T) {
	for name, c := range map[string]struct {
		lasted   time.Duration
		critical bool
		// limit is the memory limit. At 32 MiB, even an empty store causes pressure.
		limit  int64
		closed int
	}{
		"brief":                           {lasted: shedAnyAfter},
		"lasting":                         {lasted: shedAnyAfter + time.Second, closed: 2},
		"critical":                        {critical: true, closed: 2},
		"lasting, with a store that fits": {lasted: shedAnyAfter + time.Second, limit: 128 << 20, closed: 2},
		"lasting, because of the store":   {lasted: shedAnyAfter + time.Second, limit: 32 << 20},
		"critical, because of the store":  {critical: true, limit: 32 << 20, closed: 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := budgetWithIdleClients(t, 8)
			m.options.MemoryLimit = c.limit
			m.Shed(c.lasted, c.critical)
			if open, _ := m.ports.Connections.Open(); open != 8-c.closed || m.shedConnections.Load() != uint64(c.closed) {
				t.Errorf("%d of 8 connections are open and %d count as shed, want %d shed",
					open, m.shedConnections.Load(), c.closed)
			}
		})
	}
}
