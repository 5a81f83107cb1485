package decision

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Why is a reason and message, of the condition Ready or of an event.
type Why struct{ Reason, Message string }

var (
	paused      = because(v1.ReasonSyncPaused, "Set spec.reconcilePolicy to Managed to resume.")
	stableAgain = progressing("The operator is making the keys stable again, as they were after the backup.")
)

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
	return cmp.Or(o.Resource.Spec.Namespace, o.Resource.Namespace) + " " + o.Resource.Name
}

func (o *Observed) approversLost() Why {
	return because(v1.ReasonApproversLost, "A restore or deletion removed the channel's approvers, so no rollout starts. "+
		"Set them again with conclave channel set %s --approvers SUBJECTS. To go on without approval, run: conclave rollout start %[1]s", o.Arguments())
}

func (o *Observed) holdReason() string {
	return "the restored store lacks release " + o.Status.Rollout.Stable + ", which was stable"
}

// describeHold names the two ways on.
func (o *Observed) describeHold() Why {
	why := because(v1.ReasonStableLost, "The channel is held, because %s. Readers keep what they run, and new pods without a fallback wait.", o.Channel.Held)
	if r := o.running(); r != nil && r.AwaitsApproval && !o.rewound() {
		why.Message += " " + o.describeRunning(r).Message
		return why
	}
	if last := o.Status.Rollout; last != nil && last.Digest == o.Keys.Digest && !keysWereStable(last) {
		why.Message += fmt.Sprintf(" The keys were not stable before the restore (release %s: %s), so check them first.", last.Release, last.State)
	}
	if o.lostApprovers() {
		why.Message += " The restore also removed the channel's approvers; set them again with conclave channel set."
	}
	why.Message += " To give all readers the keys, run: conclave rollout start " + o.Arguments() + " --now"
	if o.Channel.Stable != "" {
		why.Message += fmt.Sprintf(" ; for the backup's values, add: --release %s", o.Channel.Stable)
	}
	return why
}

// describe returns the state of the keys that a rollout has settled.
func (o *Observed) describe(last *v1.ChannelRollout) Why {
	remedy := "Readers get release " + o.Channel.Stable + "."
	if o.Channel.Stable == "" {
		remedy = "The channel has no release for its readers."
	}
	remedy += " Change the keys, or roll them out with: conclave rollout start " + o.Arguments()
	switch state := store.RolloutState(last.State); {
	case last.Overrides:
		return because(v1.ReasonOverridden, "Somebody started release %s, which differs from the keys. %s", last.Release, remedy)
	case state == store.RolloutCompleted:
		return because(v1.ReasonSynced, "Release %s has the keys, and is stable.", o.Channel.Stable)
	case state == store.RolloutWithdrawn:
		return because(v1.ReasonWithdrawn, "%s The keys still hold its values. %s", withdrawal(last), remedy)
	case state == store.RolloutUndone:
		return because(v1.ReasonUndone, "%s undid release %s. The keys still hold its values. %s", cmp.Or(last.EndedBy, "Somebody"), last.Release, remedy)
	}
	return o.describeRunning(o.Channel.Rollout)
}

func withdrawal(last *v1.ChannelRollout) string {
	by := ""
	if last.EndedBy != "" {
		by = " by " + last.EndedBy
	}
	return fmt.Sprintf("Release %s was withdrawn%s: %s.", last.Release, by, last.Reason)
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
	message := fmt.Sprintf("Release %s is at step %d of %d", r.Release, r.Step, o.steps(r))
	if r.Progress != nil && r.Progress.Waiting != "" {
		message += ", and waits for " + r.Progress.Waiting
	}
	message += "."
	for i := 0; r.Progress != nil && i < len(r.Progress.Notes); i++ {
		message += " Note: " + strings.TrimSuffix(r.Progress.Notes[i], ".") + "."
	}
	return Why{v1.ReasonProgressing, message}
}

func (o *Observed) steps(r *store.Rollout) int {
	return cmp.Or(len(r.Steps.List()), len(o.Channel.Policy.Steps))
}

// replacements returns the warning for a rollout that follows many replaced ones, or "".
func (o *Observed) replacements(last *v1.ChannelRollout) string {
	if last == nil || last.Replaced < manyReplacements || last.State != string(store.RolloutRunning) || o.Resource.Spec.WhileRunning == v1.WhileRunningWait {
		return ""
	}
	return fmt.Sprintf("Newer keys replaced %d rollouts in a row before they could end. To let each rollout end, set spec.whileRunning to Wait.", last.Replaced)
}

// announce adds the events for a record that differs from the status.
func (o *Observed) announce(n *Next, now *v1.ChannelRollout) {
	switch old := o.Status.Rollout; {
	case old != nil && old.ID == now.ID && old.State == now.State:
	case now.State == string(store.RolloutCompleted):
		n.Notices = append(n.Notices, because("RolloutCompleted", "Release %s is stable: %s.", now.Release, now.Reason))
	case now.State == string(store.RolloutWithdrawn) && now.Digest != o.Keys.Digest: // Ready describes newer keys.
		n.Warnings = append(n.Warnings, Why{v1.ReasonWithdrawn, withdrawal(now)})
	case o.replacements(now) != "":
		n.Warnings = append(n.Warnings, Why{"RolloutsReplaced", o.replacements(now)})
	}
}

// summarize sets the printed columns, and adds what the readers report to Ready.
func (o *Observed) summarize(n *Next) {
	n.Status.Stable, n.Status.Step, n.Status.Readers = o.Channel.Stable, "", nil
	if o.Readers.Complete {
		counts := o.Readers.Counts
		n.Status.Readers = new(int32(counts[store.ReaderAccepted] + counts[store.ReaderApplying] + counts[store.ReaderRejected])) //nolint:gosec // rows of a table in memory
	}
	if o.Channel.Held != "" {
		n.Status.Stable = ""
		return
	}
	if r := o.running(); r != nil {
		n.Status.Step = fmt.Sprintf("%d/%d", r.Step, o.steps(r))
	}
	if warning := o.replacements(n.Status.Rollout); warning != "" {
		n.Why.Message += " " + warning
	}
	failing, old := o.failingDocuments(), meta.FindStatusCondition(o.Status.Conditions, v1.ConditionReady)
	switch {
	case len(failing) > 0 && n.Why.Reason == v1.ReasonSynced:
		n.Why = because(v1.ReasonReadersFailing, "Release %s has the keys and is stable, but no reader of %s works with it. Commit a fix or a revert. "+
			"To see the readers, run: conclave readers list %s --channel %s", o.Channel.Stable, some(failing), cmp.Or(o.Resource.Spec.Namespace, o.Resource.Namespace), o.Resource.Name)
	case len(failing) > 0:
		n.Why.Message = fmt.Sprintf("No reader of %s works with the stable release. %s", some(failing), n.Why.Message)
	case n.Why.Reason == v1.ReasonSynced && !o.Readers.Complete && old != nil && old.Reason == v1.ReasonReadersFailing && o.Status.Stable == o.Channel.Stable:
		n.Why = Why{old.Reason, old.Message} // A new leader hasn't heard from those readers yet.
	}
}
