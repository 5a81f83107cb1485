package client

import (
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Consistency is how fresh a read has to be.
type Consistency string

const (
	// Linear reads see every write that was acknowledged before the read began. It is the
	// default.
	Linear Consistency = "linear"
	// Session reads see every write up to ReadOptions.MinRevision. The node waits until it
	// has applied that revision.
	Session Consistency = "session"
	// Bounded reads see every write that was acknowledged at least ReadOptions.MaxStaleness
	// before the read began.
	Bounded Consistency = "bounded"
	// Local reads return the node's own state, which may be old. They need no quorum.
	Local Consistency = "local"
)

// ReadOptions choose the consistency and the revision of a read.
type ReadOptions struct {
	// Consistency defaults to Session if MinRevision is set, to Bounded if MaxStaleness is
	// set, and otherwise to Linear.
	Consistency Consistency
	// MinRevision is the newest revision that the caller has seen. It applies only to
	// Session.
	MinRevision uint64
	// MaxStaleness is the maximum age of the result. It applies only to Bounded.
	MaxStaleness time.Duration
	// Revision, if not 0, reads at that revision instead of the latest. The read gives
	// CodePruned if history no longer holds it.
	Revision uint64
	// Release names a release to read instead of a revision. An unknown name gives
	// CodeNoRelease, and a key or prefix outside the release gives CodeInvalid.
	Release string
	// Standing, if not nil, receives the revision, consistency and staleness of the result.
	Standing *Standing
	// StaleIfError, if positive, lets a failing Linear read of a key, a listing or a render fall back to the
	// node's own state. The value is the maximum age of that state, in whole seconds. The node first tries for 1
	// s, so give the call a longer deadline. Standing.Consistency is Local for such a result. Access rules, and
	// a channel's hold, are as old as the result.
	//
	// A fallback never takes a program back. The client refuses a state that is older than any revision it has
	// seen, and a channel's candidate, which may have been withdrawn. It then tries other members, and at last
	// returns CodeTooStale. Use one Client for all reads, because another doesn't know what the program has seen.
	// A read with Revision, Release or a Cursor chooses its state, which may therefore be older. If a release's
	// name was used again, the fallback may return the deleted release.
	//
	// Follow, Poll and WaitRender use it only for the first document. Other reads ignore it.
	StaleIfError time.Duration
}

// Standing is the metadata of a read: its revision, consistency level and staleness.
type Standing struct {
	// Revision is the store's revision at which the node read.
	Revision uint64
	// Consistency is the level at which the node served the read.
	Consistency Consistency
	// LeaderKnown is set if the node knew a leader.
	LeaderKnown bool
	// Staleness is an upper bound on the age of a Local or Bounded result. It is Unproven if
	// the node knows no bound.
	Staleness time.Duration
}

// Unproven is the value of Standing.Staleness, Cache.Age and Cache.Staleness when the age of the
// data is unknown.
const Unproven time.Duration = 1<<63 - 1

// addToQuery adds the options to a query.
func (o ReadOptions) addToQuery(query url.Values) {
	switch {
	case o.Consistency != "":
	case o.MinRevision != 0:
		o.Consistency = Session
	case o.MaxStaleness != 0:
		o.Consistency = Bounded
	}
	if o.Consistency != "" {
		query.Set("consistency", string(o.Consistency))
	}
	if o.Consistency == Session || o.MinRevision != 0 {
		query.Set("min-revision", strconv.FormatUint(o.MinRevision, 10))
	}
	if o.Revision != 0 {
		query.Set("revision", strconv.FormatUint(o.Revision, 10))
	}
	if o.Release != "" {
		query.Set("release", o.Release)
	}
	if o.MaxStaleness != 0 {
		query.Set("max-staleness", o.MaxStaleness.String())
	}
}

// fillStanding sets *o.Standing from a response's headers, if the caller asked for it.
func (o ReadOptions) fillStanding(header http.Header) error {
	if o.Standing == nil {
		return nil
	}
	revision, err := readRevision(header)
	if err != nil {
		return err
	}
	staleness, err := readStaleness(header)
	if err != nil {
		return err
	}
	*o.Standing = Standing{
		Revision:    revision,
		Consistency: readConsistency(header),
		LeaderKnown: header.Get("Conclave-Leader") == "known",
		Staleness:   staleness,
	}
	return nil
}

// decodeRead decodes the JSON response to a read into value, and fills o.Standing.
func (r *reply) decodeRead(call call, o ReadOptions, value any) error {
	if err := r.decode(call, value); err != nil {
		return err
	}
	if err := o.fillStanding(r.header); err != nil {
		return r.decodeError(call, err)
	}
	return nil
}

// decodeError returns the error for a successful reply that can't be decoded.
func (r *reply) decodeError(call call, err error) error {
	return &Error{
		Op:       call.describe(),
		Endpoint: r.endpoint,
		Status:   r.status,
		Outcome:  outcomeWithoutResponse(call),
		Err:      err,
	}
}
