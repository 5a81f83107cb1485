package channel

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file defines how the log and snapshots store a channel: as varints and length-prefixed strings in a fixed
// order. Later feature levels append groups of fields: the fleet, the attempt, then the layers. A record ends
// after the last group that it uses, so older members can read any record without newer fields.

func appendSteps(out []byte, steps []Step) []byte {
	return codec.AppendList(out, steps, func(out []byte, s Step) []byte { return codec.AppendUvarints(out, uint64(s)) })
}

// Encode returns the stored form of a channel, without its name and revision.
func Encode(c *Channel) []byte {
	p, r := &c.Policy, &c.Rollout
	out := appendSteps(codec.AppendText(nil, p.Prefix), p.Steps)
	out = codec.AppendUvarints(out, uint64(p.Bake.Milliseconds()), uint64(p.Timeout.Milliseconds()),
		uint64(p.Silence.Milliseconds()), p.TolerancePercent)
	out = codec.AppendTexts(codec.AppendTexts(out, p.Checks), p.Reporters)
	for _, ref := range []ReleaseRef{c.Stable, c.Previous, r.Release} {
		out = codec.AppendUvarints(codec.AppendText(out, ref.Name), ref.CreateRevision)
	}
	out = codec.AppendUvarints(out, c.StableSince, uint64(r.State), r.Start, r.StartMillis, r.EndMillis, r.Step,
		r.Replaced, r.Cut, r.Expected)
	out = codec.AppendText(codec.AppendText(codec.AppendText(codec.AppendText(out, r.Starter), r.First), r.Reason),
		r.Message)
	out = codec.AppendUvarints(codec.AppendText(codec.AppendTexts(out, p.Approvers), r.ApprovedBy), r.ApprovedMillis,
		packFlags(&r.Now))
	out = appendFleet(out, c)
	out = appendAttempt(out, c)
	return appendLayers(out, p.Layers)
}

// channelReader reads the parts of a record. Its strings share no memory with the input.
type channelReader struct{ codec.Reader }

func (in *channelReader) text() string { return string(in.Bytes()) }

func (in *channelReader) duration() time.Duration {
	return time.Duration(in.Uvarint()) * time.Millisecond // checkLimits checks the range.
}

func (in *channelReader) ref() ReleaseRef { return ReleaseRef{in.text(), in.Uvarint()} }

func (in *channelReader) names() []string { return readList(in, MaxChannelItems, in.text) }

func (in *channelReader) steps() []Step {
	// Decode detects an overflow by re-encoding.
	return readList(in, MaxChannelItems, func() Step { return Step(in.Uvarint()) })
}

// readList reads a list. It stops after one element too many, which the caller refuses.
func readList[T any](in *channelReader, limit uint64, element func() T) (list []T) {
	for range min(in.Uvarint(), limit+1) {
		list = append(list, element())
	}
	return list
}

// Decode reads and checks a record from Encode.
func Decode(data []byte) (*Channel, error) {
	in, c := &channelReader{codec.Reader{Rest: data}}, new(Channel)
	p, r := &c.Policy, &c.Rollout
	p.Prefix, p.Steps = in.text(), in.steps()
	p.Bake, p.Timeout, p.Silence, p.TolerancePercent = in.duration(), in.duration(), in.duration(), in.Uvarint()
	p.Checks, p.Reporters = in.names(), in.names()
	c.Stable, c.Previous, r.Release, c.StableSince = in.ref(), in.ref(), in.ref(), in.Uvarint()
	// Re-encoding detects an overflow.
	r.State, r.Start, r.StartMillis, r.EndMillis = RolloutState(in.Uvarint()), in.Uvarint(), in.Uvarint(), in.Uvarint()
	r.Step, r.Replaced, r.Cut, r.Expected = in.Uvarint(), in.Uvarint(), in.Uvarint(), in.Uvarint()
	r.Starter, r.First, r.Reason, r.Message = in.text(), in.text(), in.text(), in.text()
	p.Approvers, r.ApprovedBy, r.ApprovedMillis, r.Now = in.names(), in.text(), in.Uvarint(), in.Uvarint() == 1
	if err := cmp.Or(p.checkLimits(), in.readFleet(c), in.readAttempt(&c.Attempt), in.readLayers(p)); err != nil {
		return nil, err
	}
	switch {
	// Re-encoding detects truncated input, extra bytes, and numbers that overflowed their fields.
	case !bytes.Equal(Encode(c), data):
		return nil, model.Invalidf("channel", "its %d bytes don't match the stored layout", len(data))
	case r.State > RolloutUndone || r.Cut > CutAll || (r.State == RolloutNone) != (r.Release.Name == ""):
		return nil, model.Invalidf("channel", "a rollout can't have state %d, cut %d and release %.80q", r.State, r.Cut,
			r.Release.Name)
	case c.AwaitsApproval() && (r.Step != 0 || r.First != "" || r.Cut != 0):
		return nil, model.Invalidf("channel", "release %.80q can't have readers before its approval", r.Release.Name)
	case max(len(r.Starter), len(r.ApprovedBy)) > model.MaxAuthorBytes || len(r.First) > MaxReaderNameBytes ||
		max(len(r.Reason), len(r.Message)) > MaxRolloutReasonBytes ||
		max(len(c.Stable.Name), len(c.Previous.Name), len(r.Release.Name)) > model.MaxReleaseNameBytes:
		return nil, model.Invalidf("channel", "a reason may have %d bytes, a starter or approver %d, a reader's name %d and a release's name %d",
			MaxRolloutReasonBytes, model.MaxAuthorBytes, MaxReaderNameBytes, model.MaxReleaseNameBytes)
	}
	return c, nil
}

// flags lists the booleans in the order of their stored bits.
func (d *RolloutDocument) flags() []*bool {
	return []*bool{&d.Several, &d.Passed, &d.Ended, &d.Dropped, &d.Rescued, &d.Awaited}
}

// packFlags returns a number in which bit i is flag i.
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

// appendFleet appends the fields of FleetLevel. Without any, the encoding is the same as at ChannelLevel.
func appendFleet(out []byte, c *Channel) []byte {
	if RequiredLevel(c) < model.FleetLevel {
		return out
	}
	f, number := &c.Fleet, func(out []byte, n uint64) []byte { return codec.AppendUvarints(out, n) }
	out = codec.AppendText(codec.AppendText(codec.AppendText(out, c.Held), f.Halted), f.EndedBy)
	out = appendSteps(codec.AppendUvarints(out, c.StableThrough, packFlags(&f.Wide), f.Round, f.HaltedBy), f.Steps)
	out = codec.AppendList(codec.AppendList(out, f.Suspects, number), f.Retries, number)
	return codec.AppendList(out, f.Documents, func(out []byte, d RolloutDocument) []byte {
		return codec.AppendUvarints(codec.AppendText(out, d.Name), d.ID, d.Trier, d.Rescuer, d.Exits,
			packFlags(d.flags()...))
	})
}

// readFleet reads what appendFleet wrote, and checks its limits.
func (in *channelReader) readFleet(c *Channel) error {
	if len(in.Rest) == 0 {
		return nil
	}
	f := &c.Fleet
	c.Held, f.Halted, f.EndedBy = in.text(), in.text(), in.text()
	c.StableThrough, f.Wide, f.Round, f.HaltedBy, f.Steps = in.Uvarint(), in.Uvarint() == 1, in.Uvarint(), in.Uvarint(),
		in.steps()
	f.Suspects, f.Retries = readList(in, MaxSparedReaders, in.Uvarint), readList(in, MaxSparedReaders, in.Uvarint)
	f.Documents = readList(in, MaxRolloutDocuments, func() RolloutDocument {
		d := RolloutDocument{
			Name: in.text(), ID: in.Uvarint(), Trier: in.Uvarint(), Rescuer: in.Uvarint(), Exits: in.Uvarint(),
		}
		unpackFlags(in.Uvarint(), d.flags()...)
		return d
	})
	switch {
	case max(len(c.Held), len(f.Halted)) > MaxRolloutReasonBytes || len(f.EndedBy) > model.MaxAuthorBytes ||
		len(f.Steps) > MaxChannelItems ||
		max(len(f.Suspects), len(f.Retries)) > MaxSparedReaders || len(f.Documents) > MaxRolloutDocuments ||
		slices.ContainsFunc(f.Documents, func(d RolloutDocument) bool { return len(d.Name) > MaxDocumentNameBytes }):
		return model.Invalidf("channel", "a reason may have %d bytes and a document's name %d; a rollout may record %d documents and spare %d readers",
			MaxRolloutReasonBytes, MaxDocumentNameBytes, MaxRolloutDocuments, MaxSparedReaders)
	case c.AwaitsApproval() && (f.Wide || len(f.Documents) > 0):
		return model.Invalidf("channel", "release %.80q can't have readers before its approval", c.Rollout.Release.Name)
	}
	return checkSteps(f.Steps)
}

// RequiredLevel returns the feature level that a record needs. A nil channel is a removal.
func RequiredLevel(c *Channel) uint64 {
	isAwaited := func(d RolloutDocument) bool { return d.Awaited }
	switch {
	case c == nil:
		return model.ChannelLevel
	case len(c.Policy.Layers) > 0:
		return model.LayersLevel
	case c.Attempt != Attempt{}, slices.ContainsFunc(c.Fleet.Documents, isAwaited):
		return model.RetryLevel
	case c.Held != "", c.StableThrough != 0, !c.Fleet.Equal(&Fleet{}):
		return model.FleetLevel
	}
	return model.ChannelLevel
}

func (a *Attempt) flags() []*bool {
	return []*bool{&a.Accepted, &a.Reverts, &a.Shared, &a.Failed.InTrial}
}

// appendAttempt appends the fields of RetryLevel. Without any, the encoding is the same as at a lower level.
func appendAttempt(out []byte, c *Channel) []byte {
	if RequiredLevel(c) < model.RetryLevel {
		return out
	}
	a := &c.Attempt
	out = codec.AppendText(out, string(a.Retry))
	out = codec.AppendText(out, string(a.Cause))
	out = codec.AppendText(out, a.Failed.Name)
	return codec.AppendUvarints(out, a.Failed.ID, a.ScheduledRetries, packFlags(a.flags()...))
}

// readAttempt reads what appendAttempt wrote, and checks its limits.
func (in *channelReader) readAttempt(a *Attempt) error {
	if len(in.Rest) == 0 {
		return nil
	}
	a.Retry = RetryKind(in.text())
	a.Cause = WithdrawalCause(in.text())
	a.Failed.Name = in.text()
	a.Failed.ID = in.Uvarint()
	a.ScheduledRetries = in.Uvarint()
	unpackFlags(in.Uvarint(), a.flags()...)
	if !a.Retry.Valid() || !a.Cause.Valid() || len(a.Failed.Name) > MaxDocumentNameBytes {
		return model.Invalidf("channel", "a rollout can't have the retry %.20q, the cause %.20q and the failed document %.80q",
			a.Retry, a.Cause, a.Failed.Name)
	}
	return nil
}

// appendLayers appends the field of LayersLevel. Without layers, the encoding is the same as at a lower level.
func appendLayers(out []byte, layers []string) []byte {
	if len(layers) == 0 {
		return out
	}
	return codec.AppendTexts(out, layers)
}

// readLayers reads and checks what appendLayers wrote.
func (in *channelReader) readLayers(p *Policy) error {
	if len(in.Rest) == 0 {
		return nil
	}
	p.Layers = readList(in, model.MaxLayers, in.text)
	return model.CheckLayers("channel", p.Prefix, p.Layers)
}
