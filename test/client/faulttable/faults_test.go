package faulttable

import (
	"cmp"
	"context"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A fault is a named list of changes to a healthy world. Unless a change says otherwise, it affects the first member.
type fault struct {
	name    string
	changes []change
	// startsWarm gives the client an idle connection before the fault begins.
	startsWarm bool
	// uploadsOnly is set if the fault makes no difference to a download.
	uploadsOnly bool
	// isOnlyNarrow is set if all members are healthy behind one slow link, which a second copy can only harm.
	isOnlyNarrow bool
}

type change func(*world)

func changes(all ...change) []change { return all }

// memberFaults apply to all calls.
var memberFaults = []fault{
	{name: "none"},
	{name: "refused", changes: changes(refusesDials)},
	{name: "blackhole", changes: changes(ignoresDials)},
	{name: "frozen-before", changes: changes(frozen)},
	{name: "frozen-warm", changes: changes(frozen), startsWarm: true},
	{name: "frozen-mid", changes: changes(freezesAt(0.5))},
	{name: "frozen-after", changes: changes(freezesAt(1))},
	{name: "busy", changes: changes(allBusy(3 * time.Second))},
}

// linkFaults apply only to large transfers. A number in a name is the time of one transfer, in percent of the timeout.
// "trickle" is one member's slow link, and "narrow" a slow link to all members.
var linkFaults = []fault{
	{name: "trickle60", changes: changes(slow(0.6))},
	{name: "trickle160", changes: changes(slow(1.6))},
	{name: "trickle160-others40", changes: changes(slow(1.6), othersSlow(0.4))},
	{name: "trickle160-far", changes: changes(slow(1.6), far)},
	{name: "collapse", changes: changes(changesSpeed(0.3, 0.6, 3))},
	{name: "narrow30", changes: changes(slow(0.3), sharedLink), isOnlyNarrow: true},
	{name: "narrow70", changes: changes(slow(0.7), sharedLink), isOnlyNarrow: true},
	{name: "narrow90", changes: changes(slow(0.9), sharedLink), isOnlyNarrow: true},
	{name: "narrow70-far", changes: changes(slow(0.7), sharedLink, far), isOnlyNarrow: true},
	{name: "narrow-recovers", changes: changes(changesSpeed(2, 0.1, 0.55), sharedLink)},
	{name: "narrow40-frozen", changes: changes(slow(0.4), sharedLink, freezesAt(0.7))},
	{name: "narrow40-busy", changes: changes(slow(0.4), sharedLink, allBusy(3*time.Second))},
	{name: "proxy-narrow30", changes: changes(proxy, slow(0.3), sharedLink), uploadsOnly: true},
	{name: "proxy-narrow70", changes: changes(proxy, slow(0.7), sharedLink), uploadsOnly: true},
	{name: "proxy-trickle160", changes: changes(proxy, slow(1.6)), uploadsOnly: true},
	{name: "proxy-frozen-mid", changes: changes(proxy, freezesAt(0.5)), uploadsOnly: true},
}

func refusesDials(w *world) {
	w.members[0].failDial = func(context.Context) error {
		return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
}

func ignoresDials(w *world) {
	w.members[0].failDial = func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(client.NewDialer().Timeout):
			return &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
		}
	}
}

func frozen(w *world) { w.members[0].isFrozen.Store(true) }

func freezesAt(part float64) change {
	return func(w *world) { w.members[0].freezeAt = part }
}

func allBusy(workTime time.Duration) change {
	return func(w *world) {
		for _, m := range w.members {
			m.workTime = workTime
		}
	}
}

// proxy makes the client's side take a whole upload at once, which hides its progress.
func proxy(w *world) { w.sendBufferBytes = proxyBytes }

func far(w *world) { w.latency = 100 * time.Millisecond }

// sharedLink puts all members behind the first member's link.
func sharedLink(w *world) {
	for _, m := range w.members {
		m.up = w.members[0].up
		m.down = w.members[0].down
	}
}

// rateFor returns the bytes per second at which the transfer takes a number of timeouts. A call without a deadline
// counts as having 40 s.
func (w *world) rateFor(timeouts float64) float64 {
	timeout := cmp.Or(w.timeout, 40*time.Second)
	return float64(w.call.size) / (timeouts * timeout.Seconds())
}

func (m *member) setRate(rate func(carriedBytes int) float64) {
	m.up.rate = rate
	m.down.rate = rate
}

// slow makes one transfer take a number of timeouts.
func slow(timeouts float64) change { return changesSpeed(timeouts, 0, timeouts) }

// othersSlow is like slow, for each of the other members.
func othersSlow(timeouts float64) change {
	return func(w *world) {
		for _, m := range w.members[1:] {
			m.setRate(func(int) float64 { return w.rateFor(timeouts) })
		}
	}
}

// changesSpeed is slow(before) for a part of the transfer, and then slow(after).
func changesSpeed(before, part, after float64) change {
	return func(w *world) {
		w.members[0].setRate(func(carriedBytes int) float64 {
			if float64(carriedBytes) < part*float64(w.call.size) {
				return w.rateFor(before)
			}
			return w.rateFor(after)
		})
	}
}
