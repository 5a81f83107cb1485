package config

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Limits of channels. Apply depends on them.
const (
	// MaxChannels is the number of channels in one namespace below ManyChannelsLevel; see ChannelLimit.
	MaxChannels = 32
	// MaxChannelNameBytes also limits the name of a check.
	MaxChannelNameBytes = 63
	// MaxChannelItems limits a policy's steps, its checks, its reporters and its approvers.
	MaxChannelItems = 8
	// MaxReaderNameBytes limits Rollout.First.
	MaxReaderNameBytes = 256
	// MaxRolloutReasonBytes limits Rollout.Reason and Rollout.Message.
	MaxRolloutReasonBytes = 512
)

var (
	// ErrNoChannel means that the namespace has no channel of that name.
	ErrNoChannel = errors.New("no such channel")
	// ErrReleaseInUse means that a channel serves the release. Nothing was applied.
	ErrReleaseInUse = errors.New("a channel serves the release; move or delete the channel first")
)

// Channel names the release that the readers of a prefix get. A channel from a View
// is read-only: change a copy, and replace its lists instead of editing them.
type Channel struct {
	Name string
	// Revision is the channel's last change. Apply sets it.
	Revision uint64
	Policy   ChannelPolicy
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
	// Fleet belongs to Rollout.
	Fleet Fleet
	// Attempt belongs to Rollout too, and needs RetryLevel.
	Attempt Attempt
}

// ReleaseRef identifies a release. A name alone doesn't, because it can be reused.
type ReleaseRef struct {
	Name           string
	CreateRevision uint64
}

// Ref returns the release's identity.
func (r *Release) Ref() ReleaseRef { return ReleaseRef{r.Name, r.CreateRevision} }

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
	// First names a reader that gets the candidate, and Replaced counts its predecessors.
	First    string
	Replaced uint64
	// Cut selects the other readers of the candidate; see Selects.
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

// Hash returns a reader's place in the order of a rollout. It is below CutAll.
func (r *Rollout) Hash(reader string) uint64 {
	var room [8 + MaxReaderNameBytes]byte
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(room[:0], r.Start), reader...))
	return binary.BigEndian.Uint64(sum[:]) >> 1
}

// Selects reports whether First and Cut give a reader the candidate. A reader without a name
// never gets it. Channel.Fleet adds and removes single readers.
func (r *Rollout) Selects(reader string) bool {
	return r.State == RolloutRunning && reader != "" && (reader == r.First || r.Cut > 0 && r.Hash(reader) < r.Cut)
}

// Serves reports whether a release is the channel's stable release or candidate.
func (c *Channel) Serves(release string) bool {
	return c.Stable.Name == release || c.Rollout.State == RolloutRunning && c.Rollout.Release.Name == release
}

// Guarded reports whether the channel's rollouts need approval. A nil channel isn't guarded.
func (c *Channel) Guarded() bool { return c != nil && len(c.Policy.Approvers) > 0 }

// AwaitsApproval reports whether a running rollout lacks the approval that it needs.
// Apply refuses such a record if it gives any reader the candidate.
func (c *Channel) AwaitsApproval() bool {
	return c.Guarded() && c.Rollout.State == RolloutRunning && c.Rollout.ApprovedBy == ""
}

// Channels returns the channels of a namespace, sorted by name. The list is read-only.
func (v *View) Channels(namespace string) []*Channel { return v.space(namespace).allChannels() }

// Channel returns a channel, or nil.
func (v *View) Channel(namespace, name string) *Channel {
	_, c := v.space(namespace).channel(name)
	return c
}

// AllChannels yields every channel with its namespace, sorted by both.
func (v *View) AllChannels(yield func(namespace string, c *Channel) bool) {
	for name, sp := range v.spaces.Scan {
		for _, c := range sp.channels {
			if !yield(name, c) {
				return
			}
		}
	}
}

// WatchChannel selects the changes of one channel, and no key.
func WatchChannel(namespace, name string) Scope { return WatchKey(channelTopics(namespace), name) }

// channelTopics is the pseudo-namespace in which a channel announces its changes. No
// namespace has a slash, so a step wakes no reader of keys.
func channelTopics(namespace string) string { return namespace + "/channels" }

// SetChannel replaces or removes a channel as one revision, which changes no key. It
// needs ChannelLevel, and a later level for the fields of that level.
type SetChannel struct {
	Namespace, Name string
	// IfRevision must be the channel's Revision, or 0 if it doesn't exist.
	IfRevision uint64
	// Channel is the new record, without regard to its Name, Revision and StableSince. Nil removes it.
	Channel *Channel
}

// Encode checks the request and returns it as a command.
func (s *SetChannel) Encode() ([]byte, error) {
	fields := channelFields{Namespace: s.Namespace, Name: s.Name, IfRevision: s.IfRevision}
	if s.Channel != nil {
		if err := s.Channel.Policy.Check(); err != nil {
			return nil, err
		}
		fields.Record = encodeChannel(s.Channel)
	}
	if err := fields.check(); err != nil {
		return nil, err
	}
	command, err := encodeCommand(kindSetChannel, &fields, len(fields.Record))
	if err != nil {
		return nil, err
	}
	switch s.Channel.level() { // Older members can read the oldest layout that holds the record.
	case ChannelLevel:
		command[1] = 1
	case FleetLevel:
		command[1] = 2
	case RetryLevel:
		command[1] = 3
	}
	return command, nil
}

// SetChannel changes a channel. A change that doesn't enlarge the policy also passes when
// the quota, disk or memory is full, so a full store can withdraw a release.
// Errors: ErrConflict, ErrNoRelease if the stable release or the candidate doesn't exist
// or can't serve the policy, ErrTooMany, and those of Put.
func (s *Store) SetChannel(ctx context.Context, change SetChannel) (Result, error) {
	command, err := change.Encode()
	if err != nil {
		return Result{}, err
	}
	effect := freesSpace
	if change.Channel.bytes() > s.Current().Channel(change.Namespace, change.Name).bytes() {
		effect = addsData
	}
	result, err := s.submit(ctx, guard{namespace: change.Namespace}, command, effect, nil)
	switch result.Outcome {
	case OutcomeTooMany:
		err = &namespaceFullError{items: "channels", limit: ChannelLimit, level: s.Current().Settings.FeatureLevel}
	case OutcomeNoRelease:
		if policy := &change.Channel.Policy; len(policy.Layers) > 0 {
			err = fmt.Errorf("%w that covers the layers %q of the prefix %q", err, policy.Layers, policy.Prefix)
		} else {
			err = fmt.Errorf("%w that covers the prefix %q", err, policy.Prefix)
		}
	default:
	}
	if err != nil {
		return result, fmt.Errorf("set channel %s of %s: %w", change.Name, change.Namespace, err)
	}
	return result, nil
}
