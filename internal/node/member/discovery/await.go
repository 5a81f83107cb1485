package discovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// Progress describes one unsuccessful lookup of Await.
type Progress struct {
	// Attempt counts the lookups, from 1.
	Attempt int
	// Found lists the peers that the lookup returned.
	Found []Peer
	// Want is the number of peers that Await needs.
	Want int
	// Err is the lookup's error, or nil if it only found too few peers.
	Err error
	// RetryIn is the delay before the next lookup.
	RetryIn time.Duration
}

// Await repeats the lookup until one DNS response lists at least n distinct peers, and returns them.
// Options.Name restricts which peers count. Await doesn't combine responses, because a peer that has disappeared
// may never return.
//
// It retries failed lookups until ctx ends. Its error then includes the context's cause and the result of the
// last lookup.
func (r *Resolver) Await(ctx context.Context, n int) ([]Peer, error) {
	if n < 1 || n > PeersMax {
		return nil, fmt.Errorf("discovery: await %d peers: want between 1 and %d", n, PeersMax)
	}
	backoff := bounded.Backoff{Min: r.options.RetryMin, Max: r.options.RetryMax}
	for attempt := 1; ; attempt++ {
		peers, err := r.Peers(ctx)
		peers = r.filterInitialPods(peers, n)
		if err == nil && len(peers) >= n {
			return peers, nil
		}
		progress := Progress{Attempt: attempt, Found: peers, Want: n, Err: err, RetryIn: jitter(backoff.Next())}
		if ctx.Err() == nil && r.options.Progress != nil {
			r.options.Progress(progress)
		}
		if !bounded.Sleep(ctx, progress.RetryIn) {
			return nil, r.awaitError(ctx, progress)
		}
	}
}

// filterInitialPods returns the peers that are among the first n pods of this node's StatefulSet. It returns all
// peers if Options.Name doesn't end in an ordinal.
func (r *Resolver) filterInitialPods(peers []Peer, n int) []Peer {
	dash := strings.LastIndexByte(r.options.Name, '-')
	if dash < 1 {
		return peers
	}
	if _, err := strconv.ParseUint(r.options.Name[dash+1:], 10, 31); err != nil {
		return peers
	}
	// For the name cfg-1 and n = 3, keep exactly cfg-0, cfg-1 and cfg-2.
	stem := strings.ToLower(r.options.Name[:dash+1])
	return slices.DeleteFunc(peers, func(p Peer) bool {
		number, found := strings.CutPrefix(p.Name, stem)
		ordinal, err := strconv.ParseUint(number, 10, 31)
		if !found || err != nil {
			return true
		}
		hasLeadingZero := number != strconv.FormatUint(ordinal, 10)
		return hasLeadingZero || ordinal >= uint64(n)
	})
}

// jitter returns a random delay between longest/2 and longest, so that nodes that started together don't retry
// in lockstep.
func jitter(longest time.Duration) time.Duration {
	return longest - rand.N(longest/2+1)
}

// awaitError returns Await's error after its context has ended.
func (r *Resolver) awaitError(ctx context.Context, last Progress) error {
	if last.Err != nil {
		return fmt.Errorf("discovery: await %d peers of %s: %w; last lookup: %w",
			last.Want, r.options.Service, context.Cause(ctx), last.Err)
	}
	return fmt.Errorf("discovery: await %d peers of %s: %w; the last answer held %d",
		last.Want, r.options.Service, context.Cause(ctx), len(last.Found))
}
