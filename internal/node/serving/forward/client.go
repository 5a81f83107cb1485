package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// A member whose read barrier is slow sends the read to a peer as well, and uses the first result. A member is
// current if it has recently passed a read barrier, which proves that it is up to date. Otherwise it is stale.

const (
	// maxPending limits the reads that a member forwards or queues for forwarding.
	maxPending = 1024
	// maxAttempts limits how often one read is sent.
	maxAttempts = 3
	// retryInterval is the delay before another attempt, or another look for a current peer.
	retryInterval = 100 * time.Millisecond
	// backoff is how long a current member forwards nothing after an attempt that didn't help. So a cluster that is
	// merely busy gets little extra load.
	backoff = time.Second
)

var (
	errNeedsPeerTLS = errors.New("forwarding this read needs peer TLS")
	errQueueFull    = fmt.Errorf("%d reads are already being forwarded", maxPending)
)

// Monitor is the part of a staleness.Monitor that a Client uses.
type Monitor interface {
	IsCurrent() bool
	CurrentPeers() []staleness.Peer
	RequestProbe()
}

// Client forwards reads. Set its exported fields before the first call. It is safe for concurrent use.
type Client struct {
	Monitor Monitor
	// Send delivers an encoded Request to a peer's Server, and returns the reply.
	Send func(ctx context.Context, to uint64, request []byte) ([]byte, error)
	// PeerTLS is set if the peer port authenticates and encrypts.
	PeerTLS bool

	pending      atomic.Int64
	backoffUntil atomic.Pointer[time.Time]

	served, failed, limited atomic.Uint64
}

// Counts holds the totals since the member's start.
type Counts struct {
	// Served counts the responses of peers.
	Served uint64
	// Failed counts the attempts that got no response, or none before the read ended.
	Failed uint64
	// Limited counts the reads that exceeded the queue or MaxResponseBytes.
	Limited uint64
}

// Counts returns the totals.
func (c *Client) Counts() Counts {
	return Counts{Served: c.served.Load(), Failed: c.failed.Load(), Limited: c.limited.Load()}
}

// HasCurrentPeer reports whether a peer has recently proved that it is current.
func (c *Client) HasCurrentPeer() bool { return len(c.Monitor.CurrentPeers()) > 0 }

// Forward returns a current peer's response to a read. It waits for such a peer until ctx ends, and sends the
// read up to maxAttempts times.
func (c *Client) Forward(ctx context.Context, request *Request) (*Response, error) {
	if request.Credentials.NeedTLS() && !c.PeerTLS {
		return nil, errNeedsPeerTLS
	}
	pending := c.pending.Add(1)
	defer c.pending.Add(-1)
	if pending > maxPending {
		c.limited.Add(1)
		return nil, errQueueFull
	}
	for attempt := 1; ; attempt++ {
		peer, err := c.awaitPeer(ctx)
		if err != nil {
			return nil, err
		}
		response, err := c.sendTo(ctx, peer, request)
		if err == nil {
			c.served.Add(1)
			return response, nil
		}
		if errors.Is(err, errTooLarge) {
			c.limited.Add(1)
			return nil, err
		}
		c.failed.Add(1)
		c.backoffUntil.Store(new(time.Now().Add(backoff)))
		if attempt == maxAttempts || !bounded.Sleep(ctx, retryInterval) {
			return nil, err
		}
	}
}

// awaitPeer returns a random current peer, as soon as there is one and the client isn't backing off.
func (c *Client) awaitPeer(ctx context.Context) (staleness.Peer, error) {
	for {
		if !c.isBackingOff() {
			c.Monitor.RequestProbe()
			if peers := c.Monitor.CurrentPeers(); len(peers) > 0 {
				return peers[rand.N(len(peers))], nil
			}
		}
		if !bounded.Sleep(ctx, retryInterval) {
			return staleness.Peer{}, context.Cause(ctx)
		}
	}
}

// isBackingOff reports whether forwarding pauses after a failed attempt. When all members are slow, the local
// read barrier finishes first and cancels the attempt, so forwarding only adds load. A stale member never backs
// off, because its reads have no other chance.
func (c *Client) isBackingOff() bool {
	until := c.backoffUntil.Load()
	return until != nil && time.Now().Before(*until) && c.Monitor.IsCurrent()
}

func (c *Client) sendTo(ctx context.Context, peer staleness.Peer, request *Request) (*Response, error) {
	encoded, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	reply, err := c.Send(ctx, peer.ID, encoded)
	if err != nil {
		return nil, err
	}
	response, err := decodeReply(reply)
	if err != nil {
		return nil, fmt.Errorf("forward to %s: %w", peer.Name, err)
	}
	response.Peer = peer.Name
	return response, nil
}
