package explain

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/pkg/client"
)

// step is a part of the rollback hint. Command is empty if only a person can take the step.
type step struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"`
}

// repairStepsMax limits the revisions that are searched for the values to which a change has returned.
const repairStepsMax = 20

// plan is the rollback hint from the newest change of one section.
type plan struct {
	section *section
	// scope is equal in the plans that take back the same rollout or revision.
	scope string
	// revision orders the plans by their newest change. It is 0 if there is nothing to roll back.
	revision uint64
	// quick returns the readers to an earlier release, if one helps.
	quick []step
	// changes are those that the keys must lose, newest first. Otherwise the next rollout would bring them back.
	changes []*change
}

// wayBack returns the steps that take back the newest change of all sections: first those for the pods, and then those
// for the keys. It leaves the last changes of other exports alone, because they may be months old.
func wayBack(env *command.Env, k *kube, sections []*section) []step {
	var plans []plan
	for _, sec := range sections {
		if sec.version != nil && sec.source.err == nil {
			p := sec.plan(env)
			p.section = sec
			plans = append(plans, p)
		}
	}
	plans = slices.DeleteFunc(plans, func(p plan) bool { return p.revision == 0 })
	slices.SortStableFunc(plans, func(a, b plan) int { return cmp.Compare(b.revision, a.revision) })
	var quick []step
	var changes []*change
	for _, p := range plans {
		if p.scope != plans[0].scope {
			continue
		}
		quick = append(quick, p.quick...)
		for _, c := range p.changes {
			changes = append(changes, c.origins...)
			if len(c.origins) == 0 {
				changes = append(changes, c)
			}
		}
	}
	slices.SortStableFunc(changes, func(a, b *change) int { return cmp.Compare(b.Revision, a.Revision) })
	steps := []step{}
	if len(plans) > 0 {
		steps = append(steps, plans[0].warnOfRepair()...)
	}
	for _, one := range append(quick, repairKeys(env, k, changes)...) {
		if !slices.Contains(steps, one) {
			steps = append(steps, one)
		}
	}
	return steps
}

// warnOfRepair returns a step that warns if the plan's newest change has itself restored earlier values. A revert in
// git or a restore is an ordinary write in history. So only the values show it, and only a person can distinguish it
// from a flag that was switched again.
func (p plan) warnOfRepair() []step {
	sec, s := p.section, p.section.source
	v := s.read(sec.version.layers, client.ReadOptions{Revision: p.revision})
	if v == nil {
		return nil
	}
	restored, _ := s.values(v)
	hasDiffered := false
	for range repairStepsMax {
		older, last, pruned := s.stepBack(v)
		if older == nil || len(older.entries) == 0 || len(pruned) > 0 {
			break
		}
		before, ok := s.values(older)
		differs := !ok || slices.ContainsFunc(differences(before, restored), sec.selects)
		if hasDiffered && !differs {
			return []step{{Text: fmt.Sprintf("Revision %d already went back: it restored the values from before revision %d. "+
				"If that was the repair, stop here, because the steps below would undo it.", p.revision, last.Revision)}}
		}
		v, hasDiffered = older, hasDiffered || differs
	}
	return nil
}

func (sec *section) plan(env *command.Env) (p plan) {
	s := sec.source
	r, stable, previous := s.rollout(), s.release(s.channel.Stable), s.release(s.channel.Previous)
	between := func(after, through uint64) []*change {
		return append(revertsBetween(sec.pendingChanges, after, through), revertsBetween(sec.changes, after, through)...)
	}
	returnTo := func(release client.Release, verb, flags string) []step {
		if sec.content.isSeed && sec.Release != release.Name {
			return []step{{Text: "The values came with the pod template, so only a deploy changes them, and no undo."}}
		}
		return []step{{
			fmt.Sprintf("Return all readers of channel %s to release %s at once:", s.channelName, release.Name),
			fmt.Sprintf("%s rollout %s %s %s%s%s", env.ProgramName(), verb, command.ShellWord(s.namespace),
				command.ShellWord(s.channelName), flags, command.ConnectionFlags(env)),
		}}
	}
	// The unstable changes are rolling out, or the channel has taken them back.
	unstable := between(stable.Revision, max(cmp.Or(r.ReleaseRevision, r.ID), previous.Revision))
	lastRollout := between(previous.Revision, stable.Revision)
	isUpdating := sec.Release == previous.Name && len(lastRollout) > 0
	previousHelps := previous.Name != "" && previous.Revision < stable.Revision &&
		(isUpdating || (sec.Release == stable.Name && sec.differsFrom(previous)))
	switch {
	case len(unstable) > 0 && stable.Name != "":
		p = plan{scope: fmt.Sprint("after ", stable.CreateRevision), changes: unstable}
		if r.State == client.RolloutRunning {
			p.quick = returnTo(stable, "withdraw", "")
		}
	case previousHelps:
		p = plan{scope: fmt.Sprint("after ", previous.CreateRevision), revision: stable.Revision, changes: lastRollout}
		p.quick = returnTo(previous, "undo", "")
		if r.State != client.RolloutCompleted { // undo only follows a completed rollout.
			p.quick = returnTo(previous, "start", " --release "+command.ShellWord(previous.Name)+" --now")
		}
		if len(lastRollout) == 0 {
			p.quick = append(p.quick, step{Text: "History lacks the change, so restore the keys with rollback --to-release, or in git."})
		}
	case s.channelName+s.pinnedRelease == "":
		p.changes = between(0, math.MaxUint64)
	default:
		p.changes = between(0, max(stable.Revision, sec.version.revision))
	}
	if len(p.changes) > 0 {
		p.revision = p.changes[0].Revision
	}
	if p.scope == "" { // No release helps, so only the newest change is reverted.
		p.scope, p.changes = fmt.Sprint("revision ", p.revision), p.changes[:min(1, len(p.changes))]
	}
	if s.pinnedRelease != "" { // No change of the keys would reach it.
		text := fmt.Sprintf("Name an earlier release in spec.source.release of ConfigExport %s.", sec.Export)
		if sec.Reader != "" {
			text = "If the reader names its release, name an earlier one, and restart it."
		}
		return plan{scope: "pinned", revision: p.revision, quick: []step{{Text: text}}}
	}
	p.changes = append(p.changes, sec.changesInTheWay(p.changes)...)
	return p
}

// changesInTheWay returns the pending changes of the fields that some changes have set, which would make a revert of
// those conflict.
func (sec *section) changesInTheWay(changes []*change) (later []*change) {
	isReverted := map[fieldID]bool{}
	for _, f := range sec.Fields {
		isReverted[f.id] = slices.Contains(changes, f.Change)
	}
	for _, f := range sec.Pending {
		if isReverted[f.id] && f.Change != nil && !slices.Contains(later, f.Change) {
			later = append(later, f.Change)
		}
	}
	return later
}

// differsFrom reports whether an older release has another value for one of the section's fields.
func (sec *section) differsFrom(r client.Release) bool {
	older := sec.source.readRelease(r)
	if older == nil {
		return false
	}
	before, ok := sec.source.values(older)
	return ok && slices.ContainsFunc(differences(before, sec.values), sec.selects)
}

// repairKeys returns the steps that revert changes where they were made. changes are sorted, newest first.
func repairKeys(env *command.Env, k *kube, changes []*change) (steps []step) {
	// If the operator has only overwritten a manual change, no deploy can take that back.
	changes = slices.DeleteFunc(changes, func(c *change) bool { return c.Reason == writereason.Reverted })
	for i, c := range changes {
		owner, isDeclared := strings.CutPrefix(c.By, remedy.ConfigSetAuthor)
		commit := writereason.Commit(c.Reason)
		switch {
		case !isDeclared:
			steps = append(steps, revertRevision(env, c, changes))
		case writereason.IsOnlyImport(c.Reason):
			steps = append(steps, step{Text: fmt.Sprintf("ConfigSet %s %s. Revert the change in that source, or override it.", owner, c.Reason)})
		case commit != "":
			steps = append(steps, step{
				fmt.Sprintf("Revert the commit in the repository of ConfigSet %s, and push:", owner),
				"git revert --no-edit -m 1 " + commit,
			})
		// One rollback of Helm covers all of a ConfigSet's changes, so only the oldest counts.
		case !slices.ContainsFunc(changes[i+1:], func(older *change) bool { return older.By == c.By }):
			steps = append(steps, k.repairConfigSet(owner, c))
		}
	}
	return steps
}

// revertRevision returns the step that reverts c in the store. all may have the same revision from other sources. The
// command asks first if the revision has keys that the output doesn't show, such as another service's new password.
func revertRevision(env *command.Env, c *change, all []*change) step {
	shown := map[string]bool{}
	for _, other := range all {
		for _, key := range other.keys {
			if other.Revision == c.Revision {
				shown[key] = true
			}
		}
	}
	text, flags := "Revert revision %d, so that the keys have the old values too:", " --yes"
	if !c.changesOnly(shown) {
		text, flags = "Revert revision %d. It may have changed other keys too, so read the diff before you confirm:", ""
	}
	return step{
		fmt.Sprintf(text, c.Revision),
		fmt.Sprintf("%s revert %s %d%s%s", env.ProgramName(), command.ShellWord(c.Namespace), c.Revision, flags,
			command.ConnectionFlags(env)),
	}
}

// repairConfigSet returns the step that reverts a change by the ConfigSet NAMESPACE/NAME. k may be nil.
func (k *kube) repairConfigSet(owner string, c *change) step {
	manual := step{Text: fmt.Sprintf("Restore the old values in the manifest of ConfigSet %s, and apply it. It would overwrite a revert in the store.", owner)}
	if k == nil {
		return manual
	}
	namespace, name, _ := strings.Cut(owner, "/")
	inOwner := &kube{ctx: k.ctx, config: k.config}
	inOwner.config.Namespace = namespace
	var set struct{ Metadata metadata }
	err := inOwner.config.Get(k.ctx, "configsets.conclave.dev/"+name, &set)
	release := set.Metadata.Annotations["meta.helm.sh/release-name"]
	// Flux would upgrade the release again after a rollback.
	if err != nil || release == "" || set.Metadata.Labels["helm.toolkit.fluxcd.io/name"] != "" {
		return manual
	}
	inOwner.config.Namespace = cmp.Or(set.Metadata.Annotations["meta.helm.sh/release-namespace"], namespace)
	flags := " -n " + command.ShellWord(inOwner.config.Namespace) + k.helmFlags

	// Helm records each revision in a Secret before it applies it. So the last record before the change belongs to the
	// upgrade that made it. Without permission to list Secrets, the user has to choose.
	records, _ := list[struct{ Metadata metadata }](inOwner, "secrets", "--selector=owner=helm,name="+release)
	culprit, target := 0, 0
	for _, record := range records {
		if number, _ := strconv.Atoi(record.Metadata.Labels["version"]); !record.Metadata.CreationTimestamp.After(c.Time) {
			culprit = max(culprit, number)
		}
	}
	for _, record := range records {
		number, _ := strconv.Atoi(record.Metadata.Labels["version"])
		if number < culprit && record.Metadata.Labels["status"] != "failed" {
			target = max(target, number)
		}
	}
	if target == 0 {
		return step{
			fmt.Sprintf("Choose a revision of Helm from before the upgrade of %s, and pass it to helm rollback:", command.FormatTime(c.Time)),
			"helm history " + command.ShellWord(release) + flags,
		}
	}
	return step{
		fmt.Sprintf("Roll back Helm's revision %d and all later ones, with their images:", culprit),
		fmt.Sprintf("helm rollback %s %d%s", command.ShellWord(release), target, flags),
	}
}
