package cluster

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/driver"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// A status poll (poll.go) fetches a member's report, a wire.Bootstrap frame, in one of two ways.
// Transport.Exchange uses the established connection. It is shared with the rollout driver, so a request's first
// byte names the call. Transport.Announce dials a new connection.

const (
	// redialInterval is how often a status poll opens a new connection to a member.
	// An established connection outlives an expired certificate or a new firewall rule, so only a dial shows
	// that the members could reconnect.
	redialInterval = time.Minute
	// exchangeTimeout limits a request on the established connection, and leaves time for a dial.
	exchangeTimeout = statusPollTimeout / 2
)

// dialTimes records the last dial of each member, if that dial succeeded.
type dialTimes struct {
	mu        sync.Mutex
	succeeded map[raft.MemberID]time.Time
}

// isRecent reports whether the member's last dial succeeded, less than redialInterval ago.
func (d *dialTimes) isRecent(id raft.MemberID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.succeeded[id]) < redialInterval
}

func (d *dialTimes) recordSuccess(id raft.MemberID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.succeeded == nil {
		d.succeeded = map[raft.MemberID]time.Time{}
	}
	isFormerMember := func(_ raft.MemberID, at time.Time) bool { return time.Since(at) > 2*redialInterval }
	maps.DeleteFunc(d.succeeded, isFormerMember)
	d.succeeded[id] = time.Now()
}

// recordFailure records a failed dial, and returns true if the dial before it succeeded.
func (d *dialTimes) recordFailure(id raft.MemberID) (isFirst bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, isFirst = d.succeeded[id]
	delete(d.succeeded, id)
	return isFirst
}

// requestReport returns a member's status frame. It uses the established connection, unless a dial is due or
// that request fails. After a failed dial it only dials, so the member counts as unreachable until a dial
// succeeds.
func (s *Poller) requestReport(ctx context.Context, m raft.Member, own wire.Bootstrap) (wire.Bootstrap, error) {
	isDialDue := !s.dials.isRecent(m.ID)
	if !isDialDue {
		if frame, err := s.exchangeReport(ctx, m.ID); err == nil {
			return frame, nil
		}
	}
	frame, err := s.Network.Transport.Announce(ctx, m.Name, m.Address, own)
	if err == nil && frame.MemberID == m.ID {
		s.dials.recordSuccess(m.ID)
		return frame, nil
	}
	isFirstFailure := s.dials.recordFailure(m.ID)
	dialFailed := err != nil && !errors.Is(ctx.Err(), context.Canceled)
	// Warn once, when a periodic dial starts to fail.
	if dialFailed && isDialDue && isFirstFailure {
		s.Logger.Warn("can't open a new connection to a member; check the peer certificates, DNS and the peer port",
			"name", m.Name, "error", err)
	}
	return frame, err
}

// exchangeReport requests a status frame on the established connection.
func (s *Poller) exchangeReport(ctx context.Context, id raft.MemberID) (wire.Bootstrap, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	reply, err := s.Network.Transport.Exchange(ctx, id, []byte{byte(driver.CallSurvey)})
	if err != nil {
		return wire.Bootstrap{}, err
	}
	body, succeeded := bytes.CutPrefix(reply, []byte{driver.ReplyOK})
	if !succeeded {
		return wire.Bootstrap{}, errors.New("the member refused the survey")
	}
	frame, err := wire.NewReader(bytes.NewReader(body), wire.MaxBootstrapBytes).Next()
	if err != nil {
		return wire.Bootstrap{}, err
	}
	return frame.Bootstrap()
}
