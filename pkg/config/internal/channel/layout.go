package channel

import (
	"bytes"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file defines how the log and snapshots store a channel: as varints and length-prefixed strings in a fixed
// order. Later feature levels append groups of fields: the fleet, the attempt, then the layers. A record ends
// after the last group that it uses, so older members can read any record without newer fields.

// Encode returns the stored form of a channel, without its name and revision.
func Encode(c *Channel) []byte {
	out := appendPolicy(nil, &c.Policy)
	out = appendRollout(out, c)
	out = appendApproval(out, c)
	out = appendFleet(out, c)
	out = appendAttempt(out, c)
	return appendLayers(out, c.Policy.Layers)
}

// Decode reads and checks a record from Encode.
func Decode(data []byte) (*Channel, error) {
	in := &channelReader{codec.Reader{Rest: data}}
	c := new(Channel)
	in.readPolicy(&c.Policy)
	in.readRollout(c)
	in.readApproval(c)
	if err := c.Policy.checkLimits(); err != nil {
		return nil, err
	}
	if err := in.readFleet(c); err != nil {
		return nil, err
	}
	if err := in.readAttempt(&c.Attempt); err != nil {
		return nil, err
	}
	if err := in.readLayers(&c.Policy); err != nil {
		return nil, err
	}
	// Re-encoding detects truncated input, extra bytes, and numbers that overflowed their fields.
	if !bytes.Equal(Encode(c), data) {
		return nil, input.Invalidf("channel", "its %d bytes don't match the stored layout", len(data))
	}
	if err := checkRollout(c); err != nil {
		return nil, err
	}
	return c, nil
}

// appendPolicy appends a policy without its approvers and layers, which come later in the record.
func appendPolicy(out []byte, p *Policy) []byte {
	out = codec.AppendText(out, p.Prefix)
	out = appendSteps(out, p.Steps)
	out = codec.AppendUvarints(out, uint64(p.Bake.Milliseconds()), uint64(p.Timeout.Milliseconds()),
		uint64(p.Silence.Milliseconds()), p.TolerancePercent)
	out = codec.AppendTexts(out, p.Checks)
	return codec.AppendTexts(out, p.Reporters)
}

func (in *channelReader) readPolicy(p *Policy) {
	p.Prefix = in.text()
	p.Steps = in.steps()
	p.Bake = in.duration()
	p.Timeout = in.duration()
	p.Silence = in.duration()
	p.TolerancePercent = in.Uvarint()
	p.Checks = in.names()
	p.Reporters = in.names()
}

// appendRollout appends the channel's releases, and its rollout without the approval.
func appendRollout(out []byte, c *Channel) []byte {
	r := &c.Rollout
	for _, ref := range []ReleaseRef{c.Stable, c.Previous, r.Release} {
		out = codec.AppendText(out, ref.Name)
		out = codec.AppendUvarints(out, ref.CreateRevision)
	}
	out = codec.AppendUvarints(out, c.StableSince, uint64(r.State), r.Start, r.StartMillis, r.EndMillis, r.Step,
		r.Replaced, r.Cut, r.Expected)
	out = codec.AppendText(out, r.Starter)
	out = codec.AppendText(out, r.First)
	out = codec.AppendText(out, r.Reason)
	return codec.AppendText(out, r.Message)
}

func (in *channelReader) readRollout(c *Channel) {
	r := &c.Rollout
	c.Stable = in.ref()
	c.Previous = in.ref()
	r.Release = in.ref()
	c.StableSince = in.Uvarint()
	r.State = RolloutState(in.Uvarint())
	r.Start = in.Uvarint()
	r.StartMillis = in.Uvarint()
	r.EndMillis = in.Uvarint()
	r.Step = in.Uvarint()
	r.Replaced = in.Uvarint()
	r.Cut = in.Uvarint()
	r.Expected = in.Uvarint()
	r.Starter = in.text()
	r.First = in.text()
	r.Reason = in.text()
	r.Message = in.text()
}

func appendApproval(out []byte, c *Channel) []byte {
	out = codec.AppendTexts(out, c.Policy.Approvers)
	out = codec.AppendText(out, c.Rollout.ApprovedBy)
	return codec.AppendUvarints(out, c.Rollout.ApprovedMillis, packFlags(&c.Rollout.Now))
}

func (in *channelReader) readApproval(c *Channel) {
	c.Policy.Approvers = in.names()
	c.Rollout.ApprovedBy = in.text()
	c.Rollout.ApprovedMillis = in.Uvarint()
	c.Rollout.Now = in.Uvarint() == 1
}

// checkRollout refuses a decoded rollout that contradicts itself, or whose texts are too long.
func checkRollout(c *Channel) error {
	r := &c.Rollout
	hasRollout := r.State != RolloutNone
	hasRelease := r.Release.Name != ""
	if r.State > RolloutUndone || r.Cut > CutAll || hasRollout != hasRelease {
		return input.Invalidf("channel", "a rollout can't have state %d, cut %d and release %.80q", r.State, r.Cut,
			r.Release.Name)
	}
	hasReaders := r.Step != 0 || r.First != "" || r.Cut != 0
	if c.AwaitsApproval() && hasReaders {
		return input.Invalidf("channel", "release %.80q can't have readers before its approval", r.Release.Name)
	}
	textsFit := max(len(r.Starter), len(r.ApprovedBy)) <= model.MaxAuthorBytes &&
		len(r.First) <= MaxReaderNameBytes &&
		max(len(r.Reason), len(r.Message)) <= MaxRolloutReasonBytes &&
		max(len(c.Stable.Name), len(c.Previous.Name), len(r.Release.Name)) <= model.MaxReleaseNameBytes
	if !textsFit {
		return input.Invalidf("channel", "a reason may have %d bytes, a starter or approver %d, a reader's name %d and a release's name %d",
			MaxRolloutReasonBytes, model.MaxAuthorBytes, MaxReaderNameBytes, model.MaxReleaseNameBytes)
	}
	return nil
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
	if RequiredLevel(c) < feature.FleetLevel {
		return out
	}
	f := &c.Fleet
	out = codec.AppendText(out, c.Held)
	out = codec.AppendText(out, f.Halted)
	out = codec.AppendText(out, f.EndedBy)
	out = codec.AppendUvarints(out, c.StableThrough, packFlags(&f.Wide), f.Round, f.HaltedBy)
	out = appendSteps(out, f.Steps)
	out = appendNumbers(out, f.Suspects)
	out = appendNumbers(out, f.Retries)
	return codec.AppendList(out, f.Documents, appendDocument)
}

// readFleet reads what appendFleet wrote, and checks its limits.
func (in *channelReader) readFleet(c *Channel) error {
	if len(in.Rest) == 0 {
		return nil
	}
	f := &c.Fleet
	c.Held = in.text()
	f.Halted = in.text()
	f.EndedBy = in.text()
	c.StableThrough = in.Uvarint()
	f.Wide = in.Uvarint() == 1
	f.Round = in.Uvarint()
	f.HaltedBy = in.Uvarint()
	f.Steps = in.steps()
	f.Suspects = readList(in, MaxSparedReaders, in.Uvarint)
	f.Retries = readList(in, MaxSparedReaders, in.Uvarint)
	f.Documents = readList(in, MaxRolloutDocuments, in.document)
	switch {
	case !fleetFitsLimits(c):
		return input.Invalidf("channel", "a reason may have %d bytes and a document's name %d; a rollout may record %d documents and spare %d readers",
			MaxRolloutReasonBytes, MaxDocumentNameBytes, MaxRolloutDocuments, MaxSparedReaders)
	case c.AwaitsApproval() && (f.Wide || len(f.Documents) > 0):
		return input.Invalidf("channel", "release %.80q can't have readers before its approval", c.Rollout.Release.Name)
	}
	return checkSteps(f.Steps)
}

// fleetFitsLimits reports whether no text or list that readFleet has read is too long.
func fleetFitsLimits(c *Channel) bool {
	f := &c.Fleet
	for _, d := range f.Documents {
		if len(d.Name) > MaxDocumentNameBytes {
			return false
		}
	}
	return max(len(c.Held), len(f.Halted)) <= MaxRolloutReasonBytes &&
		len(f.EndedBy) <= model.MaxAuthorBytes &&
		len(f.Steps) <= MaxChannelItems &&
		max(len(f.Suspects), len(f.Retries)) <= MaxSparedReaders &&
		len(f.Documents) <= MaxRolloutDocuments
}

func appendDocument(out []byte, d RolloutDocument) []byte {
	out = codec.AppendText(out, d.Name)
	return codec.AppendUvarints(out, d.ID, d.Trier, d.Rescuer, d.Exits, packFlags(d.flags()...))
}

func (in *channelReader) document() RolloutDocument {
	d := RolloutDocument{
		Name: in.text(), ID: in.Uvarint(), Trier: in.Uvarint(), Rescuer: in.Uvarint(), Exits: in.Uvarint(),
	}
	unpackFlags(in.Uvarint(), d.flags()...)
	return d
}

// RequiredLevel returns the feature level that a record needs. A nil channel is a removal.
func RequiredLevel(c *Channel) uint64 {
	isAwaited := func(d RolloutDocument) bool { return d.Awaited }
	switch {
	case c == nil:
		return feature.ChannelLevel
	case len(c.Policy.Layers) > 0:
		return feature.LayersLevel
	case c.Attempt != Attempt{}, slices.ContainsFunc(c.Fleet.Documents, isAwaited):
		return feature.RetryLevel
	case c.Held != "", c.StableThrough != 0, !c.Fleet.Equal(&Fleet{}):
		return feature.FleetLevel
	}
	return feature.ChannelLevel
}

func (a *Attempt) flags() []*bool {
	return []*bool{&a.Accepted, &a.Reverts, &a.Shared, &a.Failed.InTrial}
}

// appendAttempt appends the fields of RetryLevel. Without any, the encoding is the same as at a lower level.
func appendAttempt(out []byte, c *Channel) []byte {
	if RequiredLevel(c) < feature.RetryLevel {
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
		return input.Invalidf("channel", "a rollout can't have the retry %.20q, the cause %.20q and the failed document %.80q",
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

func appendSteps(out []byte, steps []Step) []byte {
	return codec.AppendList(out, steps, func(out []byte, s Step) []byte { return codec.AppendUvarints(out, uint64(s)) })
}

func appendNumbers(out []byte, numbers []uint64) []byte {
	return codec.AppendList(out, numbers, func(out []byte, n uint64) []byte { return codec.AppendUvarints(out, n) })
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
