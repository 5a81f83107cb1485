package capacity

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/serving/clientport"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/config"
)

// unusedCluster satisfies httpapi.New. The clients send no request.
type unusedCluster struct{}

func (unusedCluster) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	return httpapi.ClusterStatus{}, nil
}

// budgetWithIdleClients returns a memory budget whose client port is full of idle connections.
func budgetWithIdleClients(t *testing.T, clients int) *Budget {
	state := config.NewState()
	store, err := config.NewStore(state, new(replicator.Replicator), config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	api, err := httpapi.New(httpapi.Options{Store: store, Cluster: unusedCluster{}})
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
			return &Budget{Logger: slog.New(slog.DiscardHandler), State: state, Ports: ports}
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
			m.LimitBytes = c.limit
			m.Shed(c.lasted, c.critical)
			if open, _ := m.Ports.Connections.Open(); open != 8-c.closed || m.shedConnections.Load() != uint64(c.closed) {
				t.Errorf("%d of 8 connections are open and %d count as shed, want %d shed",
					open, m.shedConnections.Load(), c.closed)
			}
		})
	}
}
