package decision

import (
	"cmp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// MaxActions bounds a pass. The longest sequence is SetPolicy, Withdraw, Hold, StartNow and SetPolicy.
	MaxActions = 5
	// holdLevel is the feature level at which a channel can be held, and a rollout keeps its steps.
	holdLevel = 6
	// manyReplacements is the number of replacements in a row that gives a warning.
	manyReplacements = 3
)

// Observed is everything that a decision depends on.
type Observed struct {
	Resource *v1.ConfigChannel
	// Status is the resource's, with what this pass has learned.
	Status v1.ConfigChannelStatus
	Others []v1.ConfigChannel
	// After a Failure, the store's fields are void.
	Failure   Why
	ClusterID string
	Level     int64
	// Channel is nil if the store has none.
	Channel *store.Channel
	// Readers is the first page of the channel's accepted readers, or the zero value.
	Readers store.ReaderPage
	Keys    Keys
	// Matches is set if the release of the channel's last rollout has the keys' content,
	// and MatchesStable if the stable release has.
	Matches, MatchesStable bool
	// Round is the last finished round of checks, or nil.
	Round *Round

	Now time.Time
	// Quiet is how long the keys must stay unchanged before a start, and the longest time between passes.
	Quiet         time.Duration
	HasPrometheus bool
}

// Keys describes the keys under the prefix, without their values.
type Keys struct {
	// Revision is the store's revision at the read. Newest is the last write of an existing key.
	Revision, Newest uint64
	Count            int
	// Digest is a hash of their content.
	Digest string
	// Changed is when the operator first saw these writes.
	Changed time.Time
}

// Action is a change of the channel.
type Action int

// The actions. Start and StartNow roll out the keys at Keys.Revision.
const (
	None Action = iota
	SetPolicy
	Start
	StartNow
	Promote
	Withdraw
	FailCheck
	Undo
	Hold
)

// Next is the next step. After an action, decide again with its Status.
type Next struct {
	Action Action
	// Policy goes with SetPolicy, and Reason with Withdraw, FailCheck and Hold.
	Policy store.ChannelPolicy
	Reason string
	// Query is a round of checks to begin, or nil. Passed and Pending name the checks to post.
	Query           *Round
	Passed, Pending []string

	Status v1.ConfigChannelStatus
	Why    Why
	// Notices and Warnings are events to record once the action has succeeded.
	Notices, Warnings []Why
	// Wait is the time until the next pass.
	Wait time.Duration
}

// Decide returns the next step:
//
//  1. Own the channel, and set its policy.
//  2. Repeat what a restore has lost. If the stable release is beyond repair, hold the channel.
//  3. Report the last rollout if it settles the keys. Otherwise start one, once they are quiet.
//  4. Run the checks of a running rollout.
//
// A paused ConfigChannel only records the last rollout, runs its checks, and holds.
func Decide(o *Observed) Next {
	n := Next{Status: *o.Status.DeepCopy(), Why: o.Failure, Wait: o.Quiet}
	if n.Why.Reason != "" {
		n.Status.Readers = nil
		return n
	}
	if owner := o.owner(); owner != nil {
		n.Status.ClusterID = ""
		n.Why = because(v1.ReasonChannelTaken, "ConfigChannel %s/%s owns this channel. Delete one of the two, or use another name.", owner.Namespace, owner.Name)
		return n
	}
	if n.Status.Digest != o.Keys.Digest || n.Status.Revision < int64(o.Keys.Newest) {
		n.Status.Digest, n.Status.Revision = o.Keys.Digest, int64(o.Keys.Revision)
	}
	switch policy := o.policy(); {
	case !o.paused() && (o.Channel == nil || n.Status.ClusterID != o.ClusterID || !samePolicy(o.Channel.Policy, policy)):
		n.Action, n.Policy, n.Why = SetPolicy, policy, progressing("The operator is setting the channel's policy.")
		return n
	case o.Channel == nil:
		n.Why = paused
		return n
	case o.Channel.Held != "":
		o.held(&n)
		o.summarize(&n)
		return n
	case o.mustHold() && (o.paused() || !o.repair(&n)):
		n.Action, n.Reason, n.Why = Hold, o.holdReason(), progressing("The operator is holding the channel.")
		return n
	case !o.repair(&n):
		o.follow(&n)
	}
	if (n.Action == Start || n.Action == StartNow) && o.lostApprovers() {
		n.Action, n.Why, n.Warnings, n.Status.CaughtUpClusterID = None, o.approversLost(), nil, o.ClusterID
	}
	if o.paused() {
		n.Action, n.Query, n.Why, n.Warnings, n.Status.CaughtUpClusterID = None, nil, paused, nil, o.ClusterID
	}
	o.warnOfLoss(&n)
	if r := o.running(); r != nil && !r.AwaitsApproval && n.Action == None {
		n.Wait = min(n.Wait, o.Quiet/5)
		o.judge(&n, r)
	}
	o.summarize(&n)
	return n
}

func (o *Observed) paused() bool { return o.Resource.Spec.ReconcilePolicy == v1.ReconcilePaused }

func (o *Observed) rollout() *store.Rollout {
	if o.Channel == nil {
		return nil
	}
	return o.Channel.Rollout
}

// running returns the running rollout, or nil.
func (o *Observed) running() *store.Rollout {
	if r := o.rollout(); r != nil && r.State == store.RolloutRunning {
		return r
	}
	return nil
}

// owner returns the ConfigChannel of another Kubernetes namespace that owns the channel, or nil.
// Only one with the right to write can own it. If two do, the first by name keeps it.
func (o *Observed) owner() *v1.ConfigChannel {
	own := o.Resource
	for i := range o.Others {
		other := &o.Others[i]
		if other.Name == own.Name && other.Namespace != own.Namespace && other.DeletionTimestamp == nil && other.Status.ClusterID == o.ClusterID &&
			cmp.Or(other.Spec.Namespace, other.Namespace) == cmp.Or(own.Spec.Namespace, own.Namespace) &&
			(o.Status.ClusterID != o.ClusterID || other.Namespace < own.Namespace) {
			return other
		}
	}
	return nil
}

// isRecorded reports whether the status describes this rollout.
func (o *Observed) isRecorded(r *store.Rollout) bool {
	last := o.Status.Rollout
	return last != nil && last.ID == int64(r.ID) && last.StartedTime.Time.Equal(r.Started)
}

// follow records the last rollout, and starts the next if the keys need one.
func (o *Observed) follow(n *Next) {
	last, r := o.Status.Rollout, o.rollout()
	if r != nil && !o.storeIsBehind() {
		last = o.record(r)
		n.Status.Rollout = last
		o.announce(n, last)
	} else if r != nil && r.State == store.RolloutUndone && o.Status.CaughtUpClusterID == o.ClusterID {
		n.Status.Rollout.Stable = o.Channel.Stable // An undo starts no rollout, so the store stays behind.
	}
	// Readers of a restored store wait while the release that they last ran is missing.
	missing := o.storeIsBehind() && keysWereStable(last)
	if !missing || o.Matches && last.Digest == o.Keys.Digest && r.State == store.RolloutCompleted {
		n.Status.CaughtUpClusterID, missing = o.ClusterID, false
	}
	settled := last != nil && last.Digest == o.Keys.Digest
	switch {
	case settled && missing:
		n.Action, n.Why = StartNow, stableAgain
	case o.Matches && (!settled || !o.storeIsBehind() || r.State == store.RolloutCompleted):
		n.Why = o.describe(o.record(r))
	case settled && (!o.storeIsBehind() || last.State != string(store.RolloutRunning) || last.Overrides):
		n.Why = o.describe(last)
	default:
		o.begin(n)
	}
}

// record returns the status of the channel's last rollout. A rollout settles the keys that
// it rolls out. If somebody else started it, or its release is gone, it settles the keys
// of its time: those recorded before, or else those that nobody has written since.
func (o *Observed) record(r *store.Rollout) *v1.ChannelRollout {
	now := &v1.ChannelRollout{
		ID: int64(r.ID), StartedTime: metav1.NewMicroTime(r.Started), Release: r.Release, State: string(r.State), Reason: r.Reason, EndedBy: r.EndedBy,
		Stable: o.Channel.Stable, Guarded: len(o.Channel.Policy.Approvers) > 0,
	}
	manual, last := !strings.HasPrefix(r.By, "configchannel:"), o.Status.Rollout
	switch {
	case o.Matches:
		now.Digest = o.Keys.Digest
	case o.isRecorded(r):
		now.Digest, now.Overrides = last.Digest, last.Overrides
	case (manual || r.ReleaseRevision == 0) && o.Keys.Newest < r.ID:
		now.Digest, now.Overrides = o.Keys.Digest, manual && r.ReleaseRevision != 0
	}
	if o.isRecorded(r) {
		now.Replaced = last.Replaced
	} else if last != nil && last.State == string(store.RolloutRunning) && now.State == last.State {
		now.Replaced = last.Replaced + 1
	}
	return now
}

// begin starts a rollout of the keys, or says what it waits for.
func (o *Observed) begin(n *Next) {
	if o.Keys.Count == 0 {
		n.Why = because(v1.ReasonNoKeys, "Prefix %q has no keys, so readers keep their release. Write some.", o.Resource.Spec.Prefix)
		return
	}
	// Nothing may delay a revert, or what may be the fix for failing readers.
	r, urgent := o.running(), o.MatchesStable || len(o.failingDocuments()) > 0
	if r != nil && o.Resource.Spec.WhileRunning == v1.WhileRunningWait && !urgent && r.Halted == "" {
		n.Why = o.describeRunning(r)
		n.Why.Message += " The keys have changed since, and wait for its end."
		return
	}
	if left := o.untilQuiet(); left > 0 {
		n.Why, n.Wait = progressing("The keys changed. A rollout starts when they have been quiet for %v.", o.Quiet), left
		return
	}
	// A first release has no steps, and a replacement may be the fix of the running rollout.
	if o.rollout() != nil && r == nil && !urgent && !o.checksWork(n) {
		return
	}
	n.Action, n.Why = Start, progressing("The operator is starting a rollout.")
}

func (o *Observed) untilQuiet() time.Duration { return o.Keys.Changed.Add(o.Quiet).Sub(o.Now) }

// failingDocuments names the documents whose readers all fail on the stable release.
func (o *Observed) failingDocuments() (names []string) {
	for _, document := range o.Readers.Documents {
		if document.Failing > 0 && document.Working == 0 {
			names = append(names, document.Name)
		}
	}
	return names
}

// policy returns the spec's policy, with the channel's approvers.
func (o *Observed) policy() store.ChannelPolicy {
	millis := func(d *metav1.Duration) *int64 {
		if d == nil {
			return nil
		}
		return new(d.Milliseconds())
	}
	spec := &o.Resource.Spec
	p := store.ChannelPolicy{
		Prefix: spec.Prefix, Steps: spec.Steps, Reporters: spec.Reporters,
		BakeMillis: millis(spec.Bake), TimeoutMillis: millis(spec.Timeout), SilenceMillis: millis(spec.Silence),
	}
	if spec.TolerancePercent != nil {
		p.TolerancePercent = new(int(*spec.TolerancePercent))
	}
	for _, check := range spec.Checks {
		p.Checks = append(p.Checks, check.Name)
	}
	if o.Channel != nil {
		p.Approvers = o.Channel.Policy.Approvers
	}
	if r := o.running(); r != nil && r.Step > 0 && o.Level < holdLevel {
		p.Steps = o.Channel.Policy.Steps // The store refuses other steps until the rollout has ended.
	}
	return p
}

// samePolicy ignores the approvers, which only people with the right access set.
func samePolicy(a, b store.ChannelPolicy) bool {
	return a.Prefix == b.Prefix && slices.Equal(a.Steps, b.Steps) && slices.Equal(a.Checks, b.Checks) && slices.Equal(a.Reporters, b.Reporters) &&
		ptr.Equal(a.BakeMillis, b.BakeMillis) && ptr.Equal(a.TimeoutMillis, b.TimeoutMillis) && ptr.Equal(a.SilenceMillis, b.SilenceMillis) &&
		ptr.Equal(a.TolerancePercent, b.TolerancePercent)
}
