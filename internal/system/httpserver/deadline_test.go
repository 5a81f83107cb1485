package httpserver

import (
	"errors"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// connect returns both ends of a connection, the first as a server gets it.
func connect(t testing.TB) (server, client net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	bounded := NewConnections(1).Listen(&http.Server{}, l)
	defer bounded.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = bounded.Accept(); err != nil {
		t.Fatal(err)
	}
	return server, client
}

func TestConnectionImplementsNetConn(t *testing.T) {
	nettest.TestConn(t, func() (server, client net.Conn, stop func(), err error) {
		server, client = connect(t)
		return server, client, func() { _, _ = server.Close(), client.Close() }, nil
	})
}

// countingConn is a connection that only counts how often its read deadline is set.
type countingConn struct {
	net.Conn
	times int
}

func (c *countingConn) SetReadDeadline(time.Time) error {
	c.times++
	return nil
}

func TestADeadlineIsSetOnceForManyRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		seen := &countingConn{}
		reads := deadline{conn: seen}
		for range 1000 { // in ten seconds
			for _, d := range []time.Duration{10 * time.Second, 30 * time.Second, 0, 2 * time.Minute} {
				if err := reads.change(time.Now().Add(d)); err != nil {
					t.Fatal(err)
				}
			}
			if err := reads.begin(); err != nil {
				t.Fatal(err)
			}
			reads.end()
			time.Sleep(10 * time.Millisecond)
		}
		if seen.times != 1 {
			t.Errorf("the deadline was set %d times", seen.times)
		}
	})
}

func TestAnOperationIsHeldBackUntilItsDeadlineChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reads := deadline{conn: &countingConn{}}
		for _, step := range []struct {
			name string
			// before is the deadline's time at the start; after changing passes, a change comes.
			before         time.Time
			changing, held time.Duration
		}{
			{name: "nothing changes", held: maxDelay},
			{name: "it is interrupted", changing: time.Millisecond, held: time.Millisecond},
			{name: "it has a deadline", before: time.Now().Add(time.Hour), held: 0},
			{name: "nothing changes again", held: maxDelay},
		} {
			if err := reads.change(step.before); err != nil {
				t.Fatal(err)
			}
			if step.changing > 0 {
				time.AfterFunc(step.changing, func() { _ = reads.change(time.Unix(1, 0)) }) // counted has no errors
			}
			began := time.Now()
			reads.delay()
			if held := time.Since(began); held != step.held {
				t.Errorf("%s: it was held back for %v, want %v", step.name, held, step.held)
			}
		}
	})
}

func TestAnOperationHasNearlyAllOfItsTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		seen := &countingConn{}
		reads := deadline{conn: seen}
		for _, step := range []struct {
			after, timeout time.Duration
			times          int
		}{
			{0, 2 * time.Minute, 1},
			{10 * time.Second, 2 * time.Minute, 1},
			{100 * time.Second, 20 * time.Second, 2}, // of which ten would be left
			{5 * time.Second, 10 * time.Second, 3},   // which is sooner
		} {
			time.Sleep(step.after)
			if err := errors.Join(reads.change(time.Now().Add(step.timeout)), reads.begin()); err != nil {
				t.Fatal(err)
			}
			if reads.end(); seen.times != step.times {
				t.Errorf("%+v: the deadline was set %d times", step, seen.times)
			}
		}
		if err := reads.change(time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		if err := reads.begin(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("with a deadline in the past a read begins: %v", err)
		}
	})
}
