package decision

import (
	"cmp"
	"fmt"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Why is a reason and message, of the condition Ready or of an event.
type Why struct{ Reason, Message string }

var paused = because(v1.ReasonSyncPaused, "Set spec.reconcilePolicy to Managed to resume.")

func because(reason, format string, args ...any) Why {
	return Why{reason, fmt.Sprintf(format, args...)}
}

func progressing(format string, args ...any) Why {
	return because(v1.ReasonProgressing, format, args...)
}

// some lists the first few names.
func some(names []string) string {
	const maxNamed = 3
	if more := len(names) - maxNamed; more > 0 {
		return fmt.Sprintf("%.80q and %d more", names[:maxNamed], more)
	}
	return fmt.Sprintf("%.80q", names)
}

// Arguments name the channel on the command line.
func (o *Observed) Arguments() string {
	return storeNamespace(o.Resource) + " " + o.Resource.Name
}

func channelTaken(owner *v1.ConfigChannel) Why {
	return because(v1.ReasonChannelTaken, "ConfigChannel %s/%s owns this channel. Delete one of the two, or use another name.", owner.Namespace, owner.Name)
}

func (o *Observed) approversLost() Why {
	return because(v1.ReasonApproversLost, "A restore or deletion removed the channel's approvers, so no rollout starts. "+
		"Set them again with conclave channel set %s --approvers SUBJECTS. To go on without approval, run: conclave rollout start %[1]s", o.Arguments())
}

func (o *Observed) readersFailing(documents []string) Why {
	return because(v1.ReasonReadersFailing, "Release %s has the keys and is stable, but no reader of %s works with it. Commit a fix or a revert. "+
		"To see the readers, run: conclave readers list %s --channel %s", o.Channel.Stable, some(documents), storeNamespace(o.Resource), o.Resource.Name)
}

// describeHold names the two ways on, unless somebody has chosen one that awaits approval.
func (o *Observed) describeHold() Why {
	why := because(v1.ReasonStableLost, "The channel is held, because %s. Readers keep what they run, and new pods without a fallback wait.", o.Channel.Held)
	if r := o.runningRollout(); r != nil && r.AwaitsApproval && !o.storeWentBack() {
		why.Message += " " + o.describeRunning(r).Message
		return why
	}
	if record := o.Status.Rollout; o.settlesKeys(record) && !madeKeysStable(record) {
		why.Message += fmt.Sprintf(" The keys were not stable before the restore (release %s: %s), so check them first.", record.Release, record.State)
	}
	if o.lostApprovers() {
		why.Message += " The restore also removed the channel's approvers; set them again with conclave channel set."
	}
	why.Message += " To give all readers the keys, run: conclave rollout start " + o.Arguments() + " --now"
	if o.Channel.Stable != "" {
		why.Message += " ; for the backup's values, add: --release " + o.Channel.Stable
	}
	return why
}

// describe returns the state of the keys that a rollout has settled.
func (o *Observed) describe(record *v1.ChannelRollout) Why {
	if record.Overrides {
		return because(v1.ReasonOverridden, "Somebody started release %s, which differs from the keys. %s "+
			"Change the keys, or roll them out with: conclave rollout start %s", record.Release, o.served(), o.Arguments())
	}
	switch stateOf(record) {
	case store.RolloutCompleted:
		return because(v1.ReasonSynced, "Release %s has the keys, and is stable.", o.Channel.Stable)
	case store.RolloutWithdrawn:
		return o.describeWithdrawn(record, o.withoutRetries())
	case store.RolloutUndone:
		return because(v1.ReasonUndone, "%s undid release %s. The keys still hold its values. %s", cmp.Or(record.EndedBy, "Somebody"), record.Release, o.remedy())
	default:
		return o.describeTry(record, o.Channel.Rollout)
	}
}

// describeWithdrawn describes withdrawn keys. nextTry is a sentence about retries, or "".
func (o *Observed) describeWithdrawn(record *v1.ChannelRollout, nextTry string) Why {
	state := strings.TrimSpace("The keys still hold its values. " + nextTry)
	return because(v1.ReasonWithdrawn, "%s %s %s", withdrawal(record), state, o.remedy())
}

// withoutRetries says what a higher feature level would add to a withdrawal, or returns "".
func (o *Observed) withoutRetries() string {
	if o.Level >= store.RetryLevel {
		return ""
	}
	return "Retries need feature level 7."
}

// describeTry keeps the reason Withdrawn until a reader accepts a retry, so that Ready doesn't flap.
func (o *Observed) describeTry(record *v1.ChannelRollout, r *store.Rollout) Why {
	why := o.describeRunning(r)
	if why.Reason != v1.ReasonProgressing || !isUnprovenRetry(r) {
		return why
	}
	return because(v1.ReasonWithdrawn, "Release %s was withdrawn: %s. The operator is trying it again. %s To end the retries, run: conclave rollout withdraw %s",
		r.Release, cmp.Or(record.EarlierReason, "see conclave log"), why.Message, o.Arguments())
}

// remedy says what to do about keys that were withdrawn or undone.
func (o *Observed) remedy() string {
	return o.served() + " Revert or correct the change. If it was right, try it again with: conclave rollout start " + o.Arguments()
}

// served says what the readers get instead of the keys.
func (o *Observed) served() string {
	if o.Channel.Stable == "" {
		return "The channel has no release for its readers."
	}
	return "Readers get release " + o.Channel.Stable + "."
}

func (o *Observed) describeRunning(r *store.Rollout) Why {
	switch {
	case r.AwaitsApproval:
		return because(v1.ReasonAwaitingApproval, "Release %s waits for approval, so no reader gets it yet. One of %s must run: conclave rollout approve %s",
			r.Release, some(o.Channel.Policy.Approvers), o.Arguments())
	case r.Halted != "":
		return because(v1.ReasonHalted, "Release %s is halted: %s. Readers that fail on release %s keep it, and the others don't get it. "+
			"It continues when no reader needs that release. Finish the update of the pods, or commit keys that suit both versions.", r.Release, r.Halted, o.Channel.Stable)
	}
	progress := cmp.Or(r.Progress, new(store.RolloutProgress))
	message := fmt.Sprintf("Release %s is at step %d of %d", r.Release, r.Step, o.stepCount(r))
	if progress.Waiting != "" {
		message += ", and waits for " + progress.Waiting
	}
	message += "."
	for _, note := range progress.Notes {
		message += " Note: " + strings.TrimSuffix(note, ".") + "."
	}
	return Why{v1.ReasonProgressing, message}
}

func withdrawal(record *v1.ChannelRollout) string {
	by := ""
	if record.EndedBy != "" {
		by = " by " + record.EndedBy
	}
	return fmt.Sprintf("Release %s was withdrawn%s: %s.", record.Release, by, record.Reason)
}

func replacements(record *v1.ChannelRollout) string {
	return fmt.Sprintf("Newer keys replaced %d rollouts in a row before they could end. To let each rollout end, set spec.whileRunning to Wait.", record.Replaced)
}
