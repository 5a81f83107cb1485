package httpserver

import (
	"net"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// A pipe blocks every write, as a busy CPU can.
func TestOnlyALargeReplyThatTakesLongIsShed(t *testing.T) {
	for _, c := range []struct {
		bytes int
		wait  time.Duration
		shed  int
	}{{300, time.Minute, 0}, {1 << 20, slowAfter / 2, 0}, {1 << 20, slowAfter, 1}} {
		bubble.Test(t, func(t *testing.T) {
			server, _ := net.Pipe()
			defer server.Close()
			all := NewConnections(1)
			lc := &limitedConnection{Conn: server, connections: all, writeDeadline: deadline{conn: server, isWrite: true}}
			all.admit(lc)
			lc.reply.add(1 << 20) // An earlier reply doesn't count.
			all.markIdle(lc)
			go lc.Write(make([]byte, c.bytes))
			time.Sleep(c.wait)
			if shed := all.ShedSlow(); shed != c.shed {
				t.Errorf("%d bytes after %v: %d connections shed, want %d", c.bytes, c.wait, shed, c.shed)
			}
		})
	}
}
