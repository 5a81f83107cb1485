package config

import (
	"slices"
)

// FleetLevel is the feature level that adds Channel.Held, Channel.StableThrough and Channel.Fleet.
const FleetLevel = 6

// Limits of a Fleet. Apply depends on them.
const (
	// MaxRolloutDocuments is 64 documents, and one entry for all others.
	MaxRolloutDocuments = 65
	// MaxDocumentNameBytes limits RolloutDocument.Name.
	MaxDocumentNameBytes = 64
	// MaxSparedReaders limits Fleet.Suspects and Fleet.Retries.
	MaxSparedReaders = 32
)

// Fleet is what a rollout records about its documents and single readers. A reader appears
// as its Rollout.Hash, and 0 means none.
type Fleet struct {
	// Steps replace the policy's steps, if those were edited during the rollout.
	Steps []Step
	// Wide is set from the second half of step "1", which tries each document.
	Wide bool
	// Round rises to end the polls of the candidate's readers.
	Round uint64
	// Halted says why only readers that fail on the stable release get the candidate.
	// HaltedBy is the document whose reader failed, or 0 for a check.
	Halted   string
	HaltedBy uint64
	// EndedBy is who ended the rollout by a request.
	EndedBy string
	// Suspects and Retries failed on the candidate, and get the stable release to show
	// whether they work there. Suspects are new. Retries failed on the stable release before.
	Suspects, Retries []uint64
	Documents         []RolloutDocument
}

// RolloutDocument is a document that the candidate changes.
type RolloutDocument struct {
	ID   uint64
	Name string
	// Trier and Rescuer get the candidate outside the step's share. Rescuer fails on the stable release.
	Trier, Rescuer uint64
	// Exits counts the readers that ended right after they got the candidate.
	Exits uint64
	// Several is set once the document had two readers.
	Several bool
	// Passed is set once a reader has accepted the candidate for a whole bake.
	Passed bool
	// Ended is set once a reader has ended on the candidate. The document is then never dropped.
	Ended bool
	// Dropped is set while the rollout goes on without the document, which has no working reader.
	Dropped bool
	// Rescued gives the candidate to every reader that says that it fails on the stable release.
	Rescued bool
	// Awaited is set while an export, or a reader with the candidate, hasn't said that it leaves.
	// The rollout then waits for the document, also under a leader that never heard from it.
	// It needs RetryLevel.
	Awaited bool
}

// Steps returns the steps of the running or last rollout.
func (c *Channel) Steps() []Step {
	if len(c.Fleet.Steps) > 0 {
		return c.Fleet.Steps
	}
	return c.Policy.Steps
}

// Equal reports whether two records are the same.
func (f *Fleet) Equal(other *Fleet) bool {
	return f.Wide == other.Wide && f.Round == other.Round && f.Halted == other.Halted && f.HaltedBy == other.HaltedBy &&
		f.EndedBy == other.EndedBy && slices.Equal(f.Steps, other.Steps) && slices.Equal(f.Suspects, other.Suspects) &&
		slices.Equal(f.Retries, other.Retries) && slices.Equal(f.Documents, other.Documents)
}

func (d *RolloutDocument) flags() []*bool {
	return []*bool{&d.Several, &d.Passed, &d.Ended, &d.Dropped, &d.Rescued, &d.Awaited}
}

func packFlags(flags ...*bool) (bits uint64) {
	for i, flag := range flags {
		if *flag {
			bits |= 1 << i
		}
	}
	return bits
}

func unpackFlags(bits uint64, flags ...*bool) {
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
}

// appendFleet appends the fields of FleetLevel. Without any, the bytes are those of ChannelLevel.
func appendFleet(out []byte, c *Channel) []byte {
	if c.level() < FleetLevel {
		return out
	}
	f, number := &c.Fleet, func(out []byte, n uint64) []byte { return appendNumbers(out, n) }
	out = appendText(appendText(appendText(out, c.Held), f.Halted), f.EndedBy)
	out = appendSteps(appendNumbers(out, c.StableThrough, packFlags(&f.Wide), f.Round, f.HaltedBy), f.Steps)
	out = appendList(appendList(out, f.Suspects, number), f.Retries, number)
	return appendList(out, f.Documents, func(out []byte, d RolloutDocument) []byte {
		return appendNumbers(appendText(out, d.Name), d.ID, d.Trier, d.Rescuer, d.Exits, packFlags(d.flags()...))
	})
}

// fleet reads what appendFleet wrote, and checks its limits.
func (in *channelReader) fleet(c *Channel) error {
	if len(in.rest) == 0 {
		return nil
	}
	f := &c.Fleet
	c.Held, f.Halted, f.EndedBy = in.text(), in.text(), in.text()
	c.StableThrough, f.Wide, f.Round, f.HaltedBy, f.Steps = in.number(), in.number() == 1, in.number(), in.number(), in.steps()
	f.Suspects, f.Retries = channelList(in, MaxSparedReaders, in.number), channelList(in, MaxSparedReaders, in.number)
	f.Documents = channelList(in, MaxRolloutDocuments, func() RolloutDocument {
		d := RolloutDocument{Name: in.text(), ID: in.number(), Trier: in.number(), Rescuer: in.number(), Exits: in.number()}
		unpackFlags(in.number(), d.flags()...)
		return d
	})
	switch {
	case max(len(c.Held), len(f.Halted)) > MaxRolloutReasonBytes || len(f.EndedBy) > MaxAuthorBytes || len(f.Steps) > MaxChannelItems ||
		max(len(f.Suspects), len(f.Retries)) > MaxSparedReaders || len(f.Documents) > MaxRolloutDocuments ||
		slices.ContainsFunc(f.Documents, func(d RolloutDocument) bool { return len(d.Name) > MaxDocumentNameBytes }):
		return invalid("channel", "a reason may have %d bytes and a document's name %d; a rollout may record %d documents and spare %d readers",
			MaxRolloutReasonBytes, MaxDocumentNameBytes, MaxRolloutDocuments, MaxSparedReaders)
	case c.AwaitsApproval() && (f.Wide || len(f.Documents) > 0):
		return invalid("channel", "release %.80q can't have readers before its approval", c.Rollout.Release.Name)
	}
	return checkSteps(f.Steps)
}

// checkLayout refuses the fields of a later level than the command's, as that level's members do.
func (f *channelFields) checkLayout(level uint64) error {
	if c, _ := f.channel(); level < c.level() {
		return invalid("channel", "its record needs feature level %d", c.level())
	}
	return nil
}
