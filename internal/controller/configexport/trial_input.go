package configexport

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// trialSetup returns the part of trialInput that is known before the channel has answered.
// The group must have an active member.
func (g *group) trialSetup() *trial.Input {
	active := g.active()
	in := &trial.Input{Workloads: g.workloads, Namespace: active[0].export.Namespace, Level: int(active[0].level), Now: active[0].now}
	for _, o := range active {
		spec := o.export.Spec.Rollout
		in.Members = append(in.Members, trial.Member{
			Name: o.export.Name, UID: string(o.export.UID), Memory: o.recordedRollout(),
			TrialPods: int(ptr.Deref(spec.TrialPods, 1)), RequireTrial: spec.RequireTrial,
		})
	}
	return in
}

func (g *group) trialInput() *trial.Input {
	in := g.trialSetup()
	in.Trials = map[string]trial.Trial{}
	offered := g.offeredRelease() != ""
	for i, o := range g.active() {
		o.describeContent(&in.Members[i], offered)
		for _, set := range o.rollout.sets {
			in.Trials[set.Name] = trial.ObserveTrial(&set, g.pods)
		}
		for name, refusal := range o.rollout.refusals {
			in.Trials[name] = trial.Trial{Blocked: trial.Refusal(refusal), Pods: in.Trials[name].Pods}
		}
		for _, pod := range o.rollout.kept {
			in.Kept = append(in.Kept, trial.ObservePod(&pod))
		}
	}
	return in
}

// describeContent fills in what the store has answered.
func (o *observed) describeContent(m *trial.Member, offered bool) {
	m.Document = o.rollout.reply
	m.Delivered = o.delivered()
	if o.unusable(o.stable).Reason == "" {
		m.Stable = o.digest(o.stable.content.files)
	}
	if keys := o.rollout.keys; keys != nil && keys.failure.Reason == "" {
		m.KeysAreStable = maps.Equal(keys.content.files, o.stable.content.files)
	}
	if !offered {
		return
	}
	why := o.unusable(o.rollout.candidate)
	switch {
	case why.Reason == "":
		m.Candidate = o.digest(o.rollout.candidate.content.files)
		m.Keys = slices.Collect(maps.Keys(o.rollout.candidate.content.files))
	case m.Stable == "" && !m.Document.Candidate: // It has no content in either release, which isn't the candidate's fault.
	default:
		m.Invalid = strings.TrimSuffix(why.Message, ".")
	}
}
