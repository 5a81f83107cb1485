package httpserver_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/test/harness"
)

// connectionState is how a connection has got into the state that is measured.
type connectionState struct {
	name string
	// answered are requests that get a reply. With waits, a request that stays detached follows them.
	answered []string
	waits    bool
}

var (
	idle           = connectionState{name: "idle", answered: []string{get("/")}}
	waitsAfterRead = connectionState{name: "waiting after a read", answered: idle.answered, waits: true}
	waitsAfterPoll = connectionState{name: "waiting after a poll", answered: []string{get("/poll")}, waits: true}
)

// liveBytes returns the size of the live heap and of all stacks.
func liveBytes() int {
	// Two collections empty the pools, and each one can halve a stack.
	for range 4 {
		runtime.GC()
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc + stats.StackInuse)
}

// bytesPerConnection returns the memory of a TCP connection in a state, including the client's socket.
func bytesPerConnection(t testing.TB, state connectionState, count int) int {
	waiting := make(chan *httpserver.Detached, count)
	handler := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/":
			for field := range 12 { // A read of a key has that many.
				w.Header().Set(fmt.Sprint("X-", field), "value")
			}
		case "/poll":
			go httpserver.Detach(w, r).Finish()
		case "/wait":
			waiting <- httpserver.Detach(w, r)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	goroutines := runtime.NumGoroutine()
	server := httpserver.New(http.HandlerFunc(handler), nil)
	connections := httpserver.NewConnections(count)
	limited := connections.Listen(server, l)
	go func() { _ = server.Serve(limited) }()
	defer server.Close()

	before := liveBytes()
	for range count {
		conn := connectInState(t, l.Addr().String(), state)
		defer conn.Close()
	}
	harness.Until(t, "all connections "+state.name, func() bool {
		if state.waits {
			return len(waiting) == count
		}
		return connections.Idle() == count
	})
	after := liveBytes()
	for range len(waiting) {
		(<-waiting).Abort()
	}
	_ = server.Close()
	// A goroutine outlives its connection for a moment, and the next measurement would subtract its memory.
	harness.Until(t, "no connection, and none of their goroutines", func() bool {
		open, _ := connections.Open()
		return open == 0 && runtime.NumGoroutine() <= goroutines
	})
	return (after - before) / count
}

// medianBytesPerConnection measures three times, because the heap is the whole process's. The first measurement
// also counts the descriptors of goroutines, which the runtime keeps, and an earlier test's memory may be freed late.
func medianBytesPerConnection(t *testing.T, state connectionState) int {
	sizes := make([]int, 3)
	for i := range sizes {
		sizes[i] = bytesPerConnection(t, state, 200)
	}
	slices.Sort(sizes)
	return sizes[1]
}

func connectInState(t testing.TB, address string, state connectionState) net.Conn {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // It only keeps a failing test from hanging.
	replies := bufio.NewReader(conn)
	for _, request := range state.answered {
		_, _ = io.WriteString(conn, request) // The read reports a failure.
		response, err := http.ReadResponse(replies, nil)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}
	if state.waits {
		_, _ = io.WriteString(conn, get("/wait"))
	}
	return conn
}

func TestDetachFreesTheMemoryOfNetHTTP(t *testing.T) {
	served, detached := medianBytesPerConnection(t, idle), medianBytesPerConnection(t, waitsAfterRead)
	const buffers = 8 << 10 // net/http has two of 4 KiB for each connection.
	if detached > served-buffers {
		t.Errorf("a detached connection needs %d bytes, want %d fewer than the %d in net/http",
			detached, buffers, served)
	}
	// A buffer or a stack that stayed behind would add at least twice this.
	const noise = 2 << 10
	if got := medianBytesPerConnection(t, waitsAfterPoll); got > detached+noise {
		t.Errorf("a connection that is detached again needs %d bytes, want about %d", got, detached)
	}
}

func BenchmarkConnectionMemory(b *testing.B) {
	for _, state := range []connectionState{idle, waitsAfterRead, waitsAfterPoll} {
		b.Run(state.name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(bytesPerConnection(b, state, 2000)), "B/connection")
			}
		})
	}
}
