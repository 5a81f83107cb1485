package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Choice is what a channel gives one reader. A poll ends when it changes.
type Choice struct {
	// Release is empty before the channel's first rollout.
	Release string
	// Rollout is the running rollout if Release is its candidate, and otherwise 0.
	Rollout uint64
	// Last is set for the candidate in the last step, and Rescue for a reader that asked for it.
	Last, Rescue bool
	// Revert is set for a candidate with the values of the previous release. NeedsTrial is set
	// if the candidate has failed in a trial of the reader's document, and the reader can wait.
	Revert, NeedsTrial bool
	// MaxWait is the longest poll that keeps the reader from looking silent.
	MaxWait time.Duration

	step, round, stableSince, stableThrough uint64
}

// longestPoll lets two polls of a reader end within the policy's silence.
func longestPoll(p *config.ChannelPolicy) time.Duration { return p.Silence * 2 / 5 }

// refillTime is how long a new table takes to hear from every reader of a channel: a poll and a half.
func refillTime(p *config.ChannelPolicy) time.Duration { return p.Silence * 3 / 5 }

// Choose returns the release of the reader that sends a report. Without one, it is the stable release.
func Choose(c *config.Channel, report *readertable.Report) Choice {
	choice := Choice{Release: c.Stable.Name, MaxWait: longestPoll(&c.Policy), stableSince: c.StableSince, stableThrough: c.StableThrough}
	if report == nil || c.Rollout.State != config.RolloutRunning {
		return choice
	}
	who := applicantOf(c, report)
	if !who.isSelected(c) {
		return choice
	}
	choice.Release = c.Rollout.Release.Name
	choice.Rollout = c.Rollout.Start
	choice.Last = inLastStep(c)
	choice.Rescue = who.traits.NeedsRescue
	choice.Revert = c.Attempt.Reverts
	if failed := &c.Attempt.Failed; failed.InTrial && !choice.Rescue {
		choice.NeedsTrial = failed.ID == otherDocuments || failed.ID == documentID(&report.Request)
	}
	choice.step = c.Rollout.Step
	choice.round = c.Fleet.Round
	return choice
}

// StableThrough is the channel's field of that name if Release is the stable release, and otherwise 0.
func (c Choice) StableThrough() uint64 {
	if c.Rollout != 0 {
		return 0
	}
	return c.stableThrough
}

// Stamp completes a report with the choice for its reader. A verdict says nothing unless the
// reader's document is the current one, which the member read at revision.
func (c Choice) Stamp(r readertable.Report, current bool, revision uint64) readertable.Report {
	r.Rollout, r.Step, r.Stable = c.Rollout, uint8(c.step), c.stableSince
	if current {
		r.Revision = revision
	} else if r.State != readertable.Leaving {
		r.State, r.Reason = readertable.Applying, ""
	}
	return r
}

// applicant is all that decides which release a reader gets. A member builds it from a
// report, and the leader from a row, so that both select alike.
type applicant struct {
	// name is the reader's own, or that of its group.
	name   string
	hash   uint64
	traits readertable.Traits
	roles  roles
	// documentRescued is the flag Rescued of the reader's document; see also groupIsRescued.
	documentRescued bool
}

// roles say as what the record's documents name a reader. A role holds for all requests of that name.
type roles struct{ trier, rescueReader bool }

// namedReaders has the roles of readers by their hashes.
type namedReaders map[uint64]roles

func rolesOf(fleet *config.Fleet, hash uint64) (r roles) {
	for i := range fleet.Documents {
		entry := &fleet.Documents[i]
		r.trier = r.trier || entry.Trier == hash
		r.rescueReader = r.rescueReader || entry.Rescuer == hash
	}
	return r
}

// namedReadersOf returns the roles of all readers that have one.
func namedReadersOf(fleet *config.Fleet) namedReaders {
	named := namedReaders{}
	for i := range fleet.Documents {
		for _, hash := range [...]uint64{fleet.Documents[i].Trier, fleet.Documents[i].Rescuer} {
			if hash != 0 {
				named[hash] = rolesOf(fleet, hash)
			}
		}
	}
	return named
}

func applicantOf(c *config.Channel, report *readertable.Report) applicant {
	name := cmp.Or(report.Facts.Group, report.Name)
	who := applicant{name: name, hash: c.Rollout.Hash(name), traits: report.Facts.Traits()}
	who.roles = rolesOf(&c.Fleet, who.hash)
	if who.traits.NeedsRescue { // No other reader depends on its document.
		entry := entryFor(&c.Fleet, documentID(&report.Request))
		who.documentRescued = entry != nil && entry.Rescued || groupIsRescued(&c.Fleet, report.Facts.Group)
	}
	return who
}

// groupIsRescued reports whether a group follows a rescue. Its members have different documents
// and must get one release, so any rescued document counts.
func groupIsRescued(fleet *config.Fleet, group string) bool {
	return group != "" && slices.ContainsFunc(fleet.Documents, func(entry config.RolloutDocument) bool { return entry.Rescued })
}

// isSelected reports whether a reader gets the candidate of a running rollout. The first case that applies decides.
func (a *applicant) isSelected(c *config.Channel) bool {
	fleet, isExport := &c.Fleet, a.traits.Kind == readertable.Export
	switch {
	case slices.Contains(fleet.Suspects, a.hash), slices.Contains(fleet.Retries, a.hash):
		return false
	case a.roles.rescueReader, a.documentRescued && a.traits.NeedsRescue:
		return true
	case fleet.Halted != "":
		return false
	case isExport && inLastStep(c):
		return true
	case a.traits.NoTrial:
		return false
	case isExport && fleet.Wide: // It runs only a trial pod so far.
		return true
	}
	return a.roles.trier || a.name == c.Rollout.First || a.hash < c.Rollout.Cut
}

// entryFor returns a document's own entry, or else the one for all others, or nil.
func entryFor(fleet *config.Fleet, id uint64) (pool *config.RolloutDocument) {
	for i := range fleet.Documents {
		switch entry := &fleet.Documents[i]; entry.ID {
		case id:
			return entry
		case otherDocuments:
			pool = entry
		}
	}
	return pool
}

// inLastStep reports whether the rollout completes when the current bake passes.
func inLastStep(c *config.Channel) bool {
	steps := c.Steps()
	if c.Rollout.Step < uint64(len(steps)) {
		return false
	}
	inFirstHalf := steps[len(steps)-1] == config.StepOne && !c.Fleet.Wide
	return !inFirstHalf
}
