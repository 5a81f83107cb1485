package channel

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
)

// A release is a named, immutable copy of the keys under a prefix, and a reader is a client that reads them
// through a channel. A rollout moves a channel's readers, step by step, from its stable release to a new one,
// the candidate. Apply is the state machine's step that stores the record. Constants such as FleetLevel are
// feature levels, which the store must have reached.

// Limits of channels. Every member enforces them when it applies the log, so they must be the same on all.
const (
	// MaxChannelNameBytes also limits the name of a check.
	MaxChannelNameBytes = 63
	// MaxChannelItems limits a policy's steps, its checks, its reporters and its approvers.
	MaxChannelItems = 8
	// MaxReaderNameBytes limits Rollout.First.
	MaxReaderNameBytes = 256
	// MaxRolloutReasonBytes limits Rollout.Reason and Rollout.Message.
	MaxRolloutReasonBytes = 512
)

// Channel names the release that the readers of a prefix get. A channel from a View
// is read-only: change a copy, and replace its lists instead of editing them.
type Channel struct {
	Name string
	// Revision is the channel's last change. Apply sets it.
	Revision uint64
	Policy   Policy
	// Stable is the release of all readers that don't get the candidate. It is zero before
	// the first rollout. Previous was stable before it, and may have been deleted.
	Stable, Previous ReleaseRef
	// StableSince is the revision that last changed Stable, or 0. Apply sets it.
	StableSince uint64
	// Rollout is the running or last rollout. It is zero before the first.
	Rollout Rollout

	// The other fields need FleetLevel.

	// Held, unless empty, says why the channel serves no reader.
	Held string
	// StableThrough is a revision after the stable release's at which the keys had the same values, or 0.
	StableThrough uint64
	// Fleet is the progress of Rollout for each document and for individual readers.
	Fleet Fleet
	// Attempt records the retries of Rollout. It needs RetryLevel.
	Attempt Attempt
}

// ReleaseRef identifies a release. A name alone doesn't, because it can be reused.
type ReleaseRef struct {
	Name           string
	CreateRevision uint64
}

// RolloutState says whether a rollout runs, or how it ended. The numbers are stored.
type RolloutState uint8

// The states of a rollout.
const (
	RolloutNone RolloutState = iota
	RolloutRunning
	RolloutCompleted
	RolloutWithdrawn
	// RolloutUndone means that the channel returned to its previous release afterwards.
	RolloutUndone
)

// String returns the state's name in the HTTP API.
func (s RolloutState) String() string {
	return [...]string{"none", "running", "completed", "withdrawn", "undone", "unknown"}[min(s, RolloutUndone+1)]
}

// CutAll is the Rollout.Cut that selects every reader.
const CutAll = math.MaxInt64 + 1

// Rollout moves the readers of a channel to a release.
type Rollout struct {
	State RolloutState
	// Release is the candidate while the rollout runs.
	Release ReleaseRef
	// Start is the revision that started the rollout, and identifies it. If it is 0, Apply
	// sets it, StartMillis and Starter from the write.
	Start, StartMillis uint64
	Starter            string
	// EndMillis is the time of the rollout's end. If it is 0 then, Apply sets it.
	EndMillis uint64
	// Step counts from 1. At 0, no reader has the candidate yet.
	Step uint64
	// First names the canary: the first reader to get the candidate. Replaced counts the earlier canaries, which
	// are gone.
	First    string
	Replaced uint64
	// Cut is a threshold: readers whose Hash is below it also get the candidate.
	Cut uint64
	// Expected is the number of readers that the step selected when it began.
	Expected uint64
	// Reason says why the rollout ended.
	Reason string
	// Message is the starter's comment.
	Message string
	// Now skips the steps once the rollout is approved.
	Now bool
	// ApprovedBy is the approver of Release. ApprovedMillis is the time at which the wait
	// for approval ended, or 0. Apply sets it.
	ApprovedBy     string
	ApprovedMillis uint64
}

// Hash returns a reader's position in the rollout's order. It is below CutAll.
func (r *Rollout) Hash(reader string) uint64 {
	var buffer [8 + MaxReaderNameBytes]byte
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(buffer[:0], r.Start), reader...))
	return binary.BigEndian.Uint64(sum[:]) >> 1
}

// Selects reports whether First and Cut give a reader the candidate. A reader without a name
// never gets it. Channel.Fleet adds and removes single readers.
func (r *Rollout) Selects(reader string) bool {
	if r.State != RolloutRunning || reader == "" {
		return false
	}
	return reader == r.First || (r.Cut > 0 && r.Hash(reader) < r.Cut)
}

// Serves reports whether a release is the channel's stable release or candidate.
func (c *Channel) Serves(release string) bool {
	return c.Stable.Name == release || (c.Rollout.State == RolloutRunning && c.Rollout.Release.Name == release)
}

// Guarded reports whether the channel's rollouts need approval. A nil channel isn't guarded.
func (c *Channel) Guarded() bool { return c != nil && len(c.Policy.Approvers) > 0 }

// AwaitsApproval reports whether a running rollout lacks the approval that it needs.
// Apply refuses such a record if it gives any reader the candidate.
func (c *Channel) AwaitsApproval() bool {
	return c.Guarded() && c.Rollout.State == RolloutRunning && c.Rollout.ApprovedBy == ""
}

// WatchNamespace is the pseudo-namespace in which a channel announces its changes. No
// namespace has a slash, so a step wakes no reader of keys.
func WatchNamespace(namespace string) string { return namespace + "/channels" }

// OverheadBytes is a channel's quota charge in addition to the strings of its policy. It is fixed, so no step of
// a rollout can exceed a quota. It includes a namespace's overhead, because a channel keeps its namespace alive.
const OverheadBytes = 4096

// QuotaBytes returns the bytes that a channel counts towards the quotas. A nil channel counts nothing.
func QuotaBytes(c *Channel) int64 {
	if c == nil {
		return 0
	}
	size := OverheadBytes + len(c.Policy.Prefix)
	for _, text := range slices.Concat(c.Policy.Checks, c.Policy.Reporters, c.Policy.Approvers, c.Policy.Layers) {
		size += len(text)
	}
	return int64(size)
}
