package httpserver

import (
	"net"
	"os"
	"sync"
	"time"
)

// holdLongest is how long an operation is held back at most.
const holdLongest = 20 * time.Millisecond

// deadline is that of a connection's reads, or of its writes. A server of net/http sets seven of
// them for each request, and replaces most before anybody waits. Together they cost as much as a
// handler does. So one is set when there is something to wait for, and only if that makes a difference.
type deadline struct {
	conn net.Conn
	// writes tells that it isn't that of the reads.
	writes bool

	mu sync.Mutex
	// wanted is what was asked for last, set what the connection has.
	wanted, set time.Time
	// waiting is how many operations are under way.
	waiting int
	// holding is set while an operation is held back, until something is sent to released.
	holding  bool
	released chan struct{}
	timer    *time.Timer
}

// change takes another deadline, for those who wait too.
func (d *deadline) change(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = t
	d.release()
	if d.waiting == 0 {
		return nil
	}
	return d.apply()
}

// hold comes before an operation that has no deadline and is likely to be interrupted by one. It
// returns when that has happened, or after holdLongest.
func (d *deadline) hold() {
	d.mu.Lock()
	if d.holding || !d.wanted.IsZero() {
		d.mu.Unlock()
		return
	}
	d.holding = true
	if d.timer == nil {
		d.released = make(chan struct{}, 1)
		d.timer = time.AfterFunc(holdLongest, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.release()
		})
	} else {
		d.timer.Reset(holdLongest)
	}
	d.mu.Unlock()
	<-d.released
}

// release lets the operation go on that is held back, if there is one.
func (d *deadline) release() {
	if d.holding {
		d.holding = false
		d.timer.Stop()
		d.released <- struct{}{}
	}
}

// begin comes before an operation, which it leaves at least seven eighths of its time.
// Without an error, end must follow.
func (d *deadline) begin() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var left time.Duration
	if !d.wanted.IsZero() {
		left = time.Until(d.wanted)
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
	}
	// No deadline is the zero time, and so further from any other than a Duration can say.
	if early := d.wanted.Sub(d.set); early < 0 || early > left/8 {
		if err := d.apply(); err != nil {
			return err
		}
	}
	d.waiting++
	return nil
}

func (d *deadline) end() {
	d.mu.Lock()
	d.waiting--
	d.mu.Unlock()
}

// underWay reports whether an operation has begun and not ended.
func (d *deadline) underWay() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting > 0
}

func (d *deadline) apply() error {
	d.set = d.wanted
	if d.writes {
		return d.conn.SetWriteDeadline(d.wanted)
	}
	return d.conn.SetReadDeadline(d.wanted)
}
