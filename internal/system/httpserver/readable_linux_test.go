package httpserver

import (
	"net"
	"testing"
	"time"
)

func awaitRead(t *testing.T, started <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-started:
	case <-time.After(30 * time.Second):
		t.Fatalf("no read started %s", what)
	}
}

// The burst is larger than one call of epoll_wait returns, and the runtime reports it only once.
func TestWhenReadableStartsEveryReadOfABurst(t *testing.T) {
	if _, err := epoll(); err != nil {
		t.Fatalf("epoll() = %v, want a poller", err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	const burst = 200
	var clients, servers []net.Conn
	for range burst {
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		clients = append(clients, client)
		servers = append(servers, server)
	}
	started := make(chan struct{}, burst)
	// The polling goroutine ends after each round, and must start again.
	for range 3 {
		for _, server := range servers {
			whenReadable(server, func() {
				server.Read(make([]byte, 1))
				started <- struct{}{}
			})
		}
		sockets.mu.Lock() // Hold the polling goroutine at its first event, so that the others pile up.
		pending := len(sockets.reads)
		for _, client := range clients {
			client.Write([]byte("x"))
		}
		sockets.mu.Unlock()
		if pending < burst {
			t.Errorf("%d reads were pending before any input, want %d", pending, burst)
		}
		for range burst {
			awaitRead(t, started, "after input")
		}
	}
}
