package httpserver

import (
	"net"
	"os"
	"sync"
	"time"
)

// maxDelay is the longest that delay blocks, and so how late a handler may learn that its client has left. It exceeds
// the time of a write at a busy member, which would otherwise pay for a timer, a read and two more wake-ups.
const maxDelay = 200 * time.Millisecond

// deadline sets a connection's read or write deadline lazily. net/http sets seven deadlines for each request,
// and replaces most of them before any I/O. Together they cost as much as a handler. So a deadline is only
// applied for an actual read or write, and only if it differs enough from the deadline in effect.
type deadline struct {
	conn net.Conn
	// isWrite selects the write deadline instead of the read deadline.
	isWrite bool

	mu sync.Mutex
	// wanted is the last requested deadline, and applied is the deadline that conn has.
	wanted, applied time.Time
	// inFlight is the number of operations between begin and end.
	inFlight int
	// delaying is set while delay waits for a token on released.
	delaying bool
	released chan struct{}
	timer    *time.Timer
}

// change records a new deadline and ends a delay. It applies the deadline at once only if an operation is in
// flight.
func (d *deadline) change(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = t
	d.endDelay()
	if d.inFlight == 0 {
		return nil
	}
	return d.apply()
}

// delay blocks until the deadline changes, or for maxDelay. Call it before an operation that a new deadline will
// probably cancel. It returns at once if there is a deadline already.
func (d *deadline) delay() {
	d.mu.Lock()
	if d.delaying || !d.wanted.IsZero() {
		d.mu.Unlock()
		return
	}
	d.delaying = true
	if d.timer == nil {
		d.released = make(chan struct{}, 1)
		d.timer = time.AfterFunc(maxDelay, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.endDelay()
		})
	} else {
		d.timer.Reset(maxDelay)
	}
	d.mu.Unlock()
	<-d.released
}

// endDelay ends the current delay, if any. The caller holds mu.
func (d *deadline) endDelay() {
	if d.delaying {
		d.delaying = false
		d.timer.Stop()
		d.released <- struct{}{}
	}
}

// begin prepares the deadline for a read or write. It keeps the applied deadline if that leaves the operation at
// least seven eighths of its time. Unless begin fails, the caller must call end.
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
	// early is how much too soon the applied deadline would fire, and is negative if it would fire too late. "No
	// deadline" is the zero time. Sub saturates if only one side is zero, so such a change is always applied.
	if early := d.wanted.Sub(d.applied); early < 0 || early > left/8 {
		if err := d.apply(); err != nil {
			return err
		}
	}
	d.inFlight++
	return nil
}

func (d *deadline) end() {
	d.mu.Lock()
	d.inFlight--
	d.mu.Unlock()
}

// isInFlight reports whether an operation has begun and not ended.
func (d *deadline) isInFlight() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.inFlight > 0
}

func (d *deadline) apply() error {
	d.applied = d.wanted
	if d.isWrite {
		return d.conn.SetWriteDeadline(d.wanted)
	}
	return d.conn.SetReadDeadline(d.wanted)
}
