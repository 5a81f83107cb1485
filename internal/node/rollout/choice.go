package rollout

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// otherDocuments is the ID under which a rollout records all documents that have no entry of their own.
const otherDocuments = 1

// Choice is what a channel gives one reader. A poll ends when it changes.
type Choice struct {
	// Release is empty before the channel's first rollout.
	Release string
	// Rollout is the running rollout if Release is its candidate, and otherwise 0.
	Rollout uint64
	// Last is set for the candidate in the last step, and Rescue for a reader that asked for it.
	Last, Rescue bool
	// MaxWait is the longest poll that keeps the reader from looking silent.
	MaxWait time.Duration

	step, round, stableSince, stableThrough uint64
}

// Choose returns the release of the reader that sends a report. Without one, it is the stable release.
func Choose(c *config.Channel, reader *Report) Choice {
	choice := Choice{Release: c.Stable.Name, MaxWait: c.Policy.Silence * 2 / 5, stableSince: c.StableSince, stableThrough: c.StableThrough}
	r := &c.Rollout
	if reader == nil || r.State != config.RolloutRunning {
		return choice
	}
	who := asker{name: reader.Name, hash: r.Hash(reader.Name), traits: reader.Facts.traits()}
	for i := range c.Fleet.Documents {
		document := &c.Fleet.Documents[i]
		who.trier, who.rescuer = who.trier || document.Trier == who.hash, who.rescuer || document.Rescuer == who.hash
	}
	if who.needsRescue {
		document := findDocument(c.Fleet.Documents, reader.Request.id())
		who.rescued = document != nil && document.Rescued
	}
	if who.selected(c) {
		choice.Release, choice.Rollout, choice.Last, choice.Rescue = r.Release.Name, r.Start, inLastStep(c), who.needsRescue
		choice.step, choice.round = r.Step, c.Fleet.Round
	}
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
func (c Choice) Stamp(r Report, current bool, revision uint64) Report {
	r.Rollout, r.Step, r.Stable = c.Rollout, uint8(c.step), c.stableSince //nolint:gosec // at most 8 steps
	if current {
		r.Revision = revision
	} else if r.State != Leaving {
		r.State, r.Reason = Applying, ""
	}
	return r
}

// asker is all that selects a reader.
type asker struct {
	name string
	hash uint64
	traits
	// trier and rescuer are set if any document names the reader so. rescued is its own document's flag.
	trier, rescuer, rescued bool
}

// selected reports whether a reader gets the candidate of a running rollout.
func (a *asker) selected(c *config.Channel) bool {
	f, r := &c.Fleet, &c.Rollout
	switch {
	case slices.Contains(f.Suspects, a.hash) || slices.Contains(f.Retries, a.hash):
		return false
	case a.rescuer || a.rescued && a.needsRescue:
		return true
	case f.Halted != "":
		return false
	case a.kind == kindExport && (inLastStep(c) || f.Wide && !a.noTrial):
		return true
	}
	return !a.noTrial && (a.trier || a.name == r.First || a.hash < r.Cut)
}

// findDocument returns the entry that covers a document, or nil.
func findDocument(documents []config.RolloutDocument, id uint64) (found *config.RolloutDocument) {
	for i := range documents {
		if documents[i].ID == id || documents[i].ID == otherDocuments && found == nil {
			found = &documents[i]
		}
	}
	return found
}

// inLastStep reports whether the rollout completes when the current bake passes.
func inLastStep(c *config.Channel) bool {
	steps := c.Steps()
	return c.Rollout.Step >= uint64(len(steps)) && (steps[len(steps)-1] != config.StepOne || c.Fleet.Wide)
}

// refillTime is how long a new table takes to hear from every reader of a channel.
func refillTime(p *config.ChannelPolicy) time.Duration { return p.Silence * 3 / 5 }

// Overdue reports whether a rollout has run longer than all its steps may take. The wait
// for approval doesn't count.
func Overdue(c *config.Channel, now time.Time) bool {
	p, bakes := &c.Policy, len(c.Steps())
	if c.Fleet.Wide {
		bakes++
	}
	began := time.UnixMilli(int64(max(c.Rollout.StartMillis, c.Rollout.ApprovedMillis))) //nolint:gosec // a wall clock
	return c.Rollout.State == config.RolloutRunning && !c.AwaitsApproval() && now.Sub(began) > time.Duration(bakes)*(p.Timeout+p.Bake+p.Silence)
}
