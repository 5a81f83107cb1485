package trial

import (
	"slices"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// offer is the candidate that a decision is about, with the terms for trying it. channelOffer makes one from the
// channel's replies, and editOffer from an edit. An offer without a candidate still has the policy.
type offer struct {
	// fromEdit is set if the group makes the offer to itself.
	fromEdit bool
	// id is the ID of the running rollout or of the own trial's attempt, or 0.
	id int64
	// release names the candidate. It is empty if the group gets no candidate, or if it changes no export.
	release string
	// contents has each export's candidate, by the export's name.
	contents map[string]Content
	// allowsUpdate lets the workloads get the candidate after its trial. allowsRescue does so only in a rescue. A
	// channel allows a rescue in any step, once it offers the candidate to an export that fails on the stable content.
	allowsUpdate, allowsRescue bool
	// isRevert shortens the trial, because the candidate has the values of a recent release.
	isRevert bool
	// needsTrial is set in the retry of a candidate that failed in this group's trial. It forbids waiving the trial,
	// except in an outage.
	needsTrial bool
	policy
}

// policy holds the settings of the channel that apply to any candidate.
type policy struct {
	// bake is how long pods must work without a break. timeout is how long a pod may take to get ready.
	bake, timeout time.Duration
	// tolerancePercent is the share of a workload's pods that may fail in the update.
	tolerancePercent int
}

func policyOf(advice *store.ChannelAdvice) policy {
	return policy{bake: advice.Bake, timeout: advice.Timeout, tolerancePercent: advice.TolerancePercent}
}

// isRunning reports whether a rollout or an own trial runs. A rollout may run without offering the group anything.
func (o *offer) isRunning() bool { return o.id != 0 }

func (o *offer) hasCandidate() bool { return o.release != "" }

// changes reports whether an export's candidate differs from its stable content.
func (o *offer) changes(e *decodedExport) bool {
	content := o.contents[e.Name]
	return content.Invalid != "" || (content.Digest != "" && content.Digest != e.Stable)
}

// channelOffer merges the channel's replies. A candidate that is offered to one export applies to the whole group.
func (g *group) channelOffer() offer {
	firstOffered := slices.IndexFunc(g.exports, (*decodedExport).gotCandidate)
	reply := &g.exports[max(firstOffered, 0)].Reply
	o := offer{
		id:       int64(reply.Channel.Rollout),
		contents: map[string]Content{},
		isRevert: reply.Channel.Revert,
		policy:   policyOf(&reply.Channel),
	}
	for _, e := range g.exports {
		o.contents[e.Name] = e.Candidate
		if o.changes(e) && e.CandidateIsUnproven {
			o.isRevert = false
		}
		// Replies about the same rollout can differ, and a flag in any of them holds for the group.
		advice := &e.Reply.Channel
		if advice.Rollout == reply.Channel.Rollout {
			o.allowsUpdate = o.allowsUpdate || advice.Last // The rollout is in its last step.
			o.allowsRescue = o.allowsRescue || advice.Rescue
			o.needsTrial = o.needsTrial || advice.NeedsTrial
		}
	}
	if reply.Candidate && slices.ContainsFunc(g.exports, o.changes) {
		o.release = reply.Release
	}
	return o
}
