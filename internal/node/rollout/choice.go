package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Every Raft member runs this code to give a reader either the stable release or the candidate of a running
// rollout. It needs only the reader's report and the channel's replicated record, which the leader writes. An
// export is a ConfigExport: one reader for all pods of its workloads, which first tests the candidate in an
// extra trial pod. A rescue gives the candidate early to readers that fail on the stable release.

// Choice is the release that a channel serves to one reader, with the rollout's details. The reader's long poll
// ends when its Choice changes.
type Choice struct {
	// Release is empty before the channel's first rollout.
	Release string
	// Rollout is the ID of the running rollout if Release is its candidate, and otherwise 0.
	Rollout uint64
	// Last is set if Release is the candidate, and the rollout is in its last step.
	// Rescue is set if Release is the candidate, and the reader reports that it fails on the stable release.
	Last, Rescue bool
	// Revert is set if the candidate has the values of the previous release.
	// NeedsTrial instructs an export not to skip its trial pod. It is set if the candidate has already failed in a
	// trial of the reader's group, unless Rescue is set.
	Revert, NeedsTrial bool
	// MaxWait is the longest poll that keeps the reader from looking silent.
	MaxWait time.Duration

	// These copy fields of the record. They are part of the Choice, so that their change ends the poll too.
	step, round, stableSince, stableThrough uint64
}

// longestPoll returns the longest wait of a poll. A reader reports once per poll, and counts as missing after
// p.Silence without a report. Two polls fit into that time: a silence of 60 s gives polls of 24 s.
func longestPoll(p *config.ChannelPolicy) time.Duration { return p.Silence * 2 / 5 }

// timeToHearFromAll returns how long a new leader takes to hear from every reader of a channel. A reader reports with
// each poll, so this is one and a half times longestPoll.
func timeToHearFromAll(p *config.ChannelPolicy) time.Duration { return p.Silence * 3 / 5 }

// Choose selects the release for the reader that sent report. A nil report gets the stable release.
func Choose(c *config.Channel, report *readertable.Report) Choice {
	choice := Choice{
		Release:       c.Stable.Name,
		MaxWait:       longestPoll(&c.Policy),
		stableSince:   c.StableSince,
		stableThrough: c.StableThrough,
	}
	if report == nil || c.Rollout.State != config.RolloutRunning {
		return choice
	}
	input := selectionInputOf(c, report)
	if !input.isSelected(c) {
		return choice
	}
	choice.Release = c.Rollout.Release.Name
	choice.Rollout = c.Rollout.Start
	choice.Last = inLastStep(c)
	choice.Rescue = input.facts.NeedsRescue
	choice.Revert = c.Attempt.Reverts
	// Attempt.Failed is the reader group (all readers of one document) that stopped this release before.
	// overflowGroupID stands for many groups at once, so any reader may belong to it.
	//
	// A retry requires a trial pod only from the exports of that group. Requiring one from every export could block the
	// retry forever, because another export's workload may never have the capacity for an extra pod.
	if failed := &c.Attempt.Failed; failed.InTrial && !choice.Rescue {
		choice.NeedsTrial = failed.ID == overflowGroupID || failed.ID == groupID(&report.Request)
	}
	choice.step = c.Rollout.Step
	choice.round = c.Fleet.Round
	return choice
}

// StableThrough returns a later revision at which the keys still had the values of Release. It returns 0 if none
// is known, or if Release is the candidate.
func (c Choice) StableThrough() uint64 {
	if c.Rollout != 0 {
		return 0
	}
	return c.stableThrough
}

// Annotate returns the report with the choice added. hasCurrentDocument says whether the reader has the
// document that the member rendered at revision. If not, the reader's verdict is about an outdated
// document, and becomes Applying.
func (c Choice) Annotate(r readertable.Report, hasCurrentDocument bool, revision uint64) readertable.Report {
	r.Rollout = c.Rollout
	r.Step = uint8(c.step)
	r.Stable = c.stableSince
	if hasCurrentDocument {
		r.Revision = revision
	} else if r.State != readertable.Leaving {
		r.State = readertable.Applying
		r.Reason = ""
	}
	return r
}

// selectionInput has the attributes of a reader that decide which release it gets. A member builds it from a
// report, and the leader from a row of its reader table, so that both reach the same result.
type selectionInput struct {
	// name is the reader's name, or the name of its export group (exports that share a workload).
	name  string
	hash  uint64
	facts readertable.PackedFacts
	roles roles
	// groupRescued is set if the candidate has fixed a failing reader of the same reader group; see also
	// exportGroupIsRescued.
	groupRescued bool
}

// roles says whether the record picks a reader to try the candidate first in its group: as the canary
// (RolloutDocument.Trier), or among the readers that fail on the stable release (RolloutDocument.Rescuer). A
// role applies to all requests of a reader with that name.
type roles struct{ canary, rescueReader bool }

// rolesByHash maps the hash of a reader's name to its roles.
type rolesByHash map[uint64]roles

func rolesOf(fleet *config.Fleet, hash uint64) (r roles) {
	for i := range fleet.Documents {
		entry := &fleet.Documents[i]
		r.canary = r.canary || entry.Trier == hash
		r.rescueReader = r.rescueReader || entry.Rescuer == hash
	}
	return r
}

// allRoles returns the roles of all readers that have one.
func allRoles(fleet *config.Fleet) rolesByHash {
	named := rolesByHash{}
	for i := range fleet.Documents {
		for _, hash := range [...]uint64{fleet.Documents[i].Trier, fleet.Documents[i].Rescuer} {
			if hash != 0 {
				named[hash] = rolesOf(fleet, hash)
			}
		}
	}
	return named
}

func selectionInputOf(c *config.Channel, report *readertable.Report) selectionInput {
	name := cmp.Or(report.Facts.Group, report.Name)
	input := selectionInput{name: name, hash: c.Rollout.Hash(name), facts: report.Facts.Pack()}
	input.roles = rolesOf(&c.Fleet, input.hash)
	if input.facts.NeedsRescue { // Only these readers need groupRescued.
		entry := entryFor(&c.Fleet, groupID(&report.Request))
		input.groupRescued = (entry != nil && entry.Rescued) || exportGroupIsRescued(&c.Fleet, report.Facts.Group)
	}
	return input
}

// exportGroupIsRescued reports whether the exports that share a workload should follow a rescue. They request
// different documents and must all get one release, so the rescue of any reader group counts.
func exportGroupIsRescued(fleet *config.Fleet, exportGroup string) bool {
	if exportGroup == "" {
		return false
	}
	return slices.ContainsFunc(fleet.Documents, func(entry config.RolloutDocument) bool { return entry.Rescued })
}

// isSelected reports whether a reader gets the candidate of a running rollout. The first case that applies decides.
func (in *selectionInput) isSelected(c *config.Channel) bool {
	fleet := &c.Fleet
	isExport := in.facts.Kind == readertable.Export
	switch {
	case slices.Contains(fleet.Suspects, in.hash), slices.Contains(fleet.Retries, in.hash):
		// The reader failed on the candidate, and is pinned to the stable release.
		return false
	case in.roles.rescueReader, in.groupRescued && in.facts.NeedsRescue:
		// A halt pauses a failed rollout, but leaves the candidate to the readers that need it. So this case
		// precedes the next.
		return true
	case fleet.Halted != "":
		return false
	case isExport && inLastStep(c):
		// All exports update their workloads in the last step, whatever its percentage.
		return true
	case in.facts.NoTrial:
		// Without a trial pod, the export would give an untested candidate to all its pods.
		return false
	case isExport && fleet.Wide:
		// Wide means that the rollout has gone beyond its single first reader. It can select all exports,
		// because before the last step only their trial pods get the candidate.
		return true
	}
	isCanary := in.roles.canary || in.name == c.Rollout.First // It goes first in its group, or in the whole rollout.
	// The leader sets Cut so that enough hashes for the step's percentage are below it.
	inStepPercentage := in.hash < c.Rollout.Cut
	return isCanary || inStepPercentage
}

// entryFor returns the record's entry for a reader group, or else the shared overflow entry, or nil.
func entryFor(fleet *config.Fleet, id uint64) (overflowEntry *config.RolloutDocument) {
	for i := range fleet.Documents {
		switch entry := &fleet.Documents[i]; entry.ID {
		case id:
			return entry
		case overflowGroupID:
			overflowEntry = entry
		}
	}
	return overflowEntry
}

// inLastStep reports whether the rollout completes when the current bake passes.
func inLastStep(c *config.Channel) bool {
	steps := c.Steps()
	if c.Rollout.Step < uint64(len(steps)) {
		return false
	}
	// If "1" is the only step, its first half tries a single reader. Only its second half (Fleet.Wide), which
	// tries each reader group, counts as the last step.
	inFirstHalf := steps[len(steps)-1] == config.StepOne && !c.Fleet.Wide
	return !inFirstHalf
}
