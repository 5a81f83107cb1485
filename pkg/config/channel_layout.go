package config

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"time"
)

// This file defines the stored form of a channel; see docs/contribute/formats.md.

// channelFields is a SetChannel in the log. Append only.
type channelFields struct {
	Namespace, Name string
	IfRevision      uint64
	// Record is empty to remove the channel.
	Record []byte
}

func (f *channelFields) ruledBy() (string, bool) { return f.Namespace, true }

func (f *channelFields) check() error {
	_, err := f.channel()
	return err
}

// channel returns the checked record with IfRevision as its revision, or nil for a removal.
func (f *channelFields) channel() (*Channel, error) {
	if err := CheckNamespace(f.Namespace); err != nil {
		return nil, err
	}
	if err := CheckChannelName(f.Name); err != nil {
		return nil, err
	}
	if len(f.Record) == 0 {
		if f.IfRevision == 0 {
			return nil, invalid("channel", "a removal needs the channel's revision")
		}
		return nil, nil
	}
	c, err := decodeChannel(f.Record)
	if err != nil {
		return nil, err
	}
	c.Name, c.Revision = f.Name, f.IfRevision
	return c, nil
}

func appendNumbers(out []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		out = binary.AppendUvarint(out, n)
	}
	return out
}

func appendSteps(out []byte, steps []Step) []byte {
	return appendList(out, steps, func(out []byte, s Step) []byte { return appendNumbers(out, uint64(s)) })
}

func encodeChannel(c *Channel) []byte {
	p, r := &c.Policy, &c.Rollout
	out := appendSteps(appendText(nil, p.Prefix), p.Steps)
	out = appendNumbers(out, uint64(p.Bake.Milliseconds()), uint64(p.Timeout.Milliseconds()), uint64(p.Silence.Milliseconds()), p.TolerancePercent)
	out = appendNames(appendNames(out, p.Checks), p.Reporters)
	for _, ref := range []ReleaseRef{c.Stable, c.Previous, r.Release} {
		out = appendNumbers(appendText(out, ref.Name), ref.CreateRevision)
	}
	out = appendNumbers(out, c.StableSince, uint64(r.State), r.Start, r.StartMillis, r.EndMillis, r.Step, r.Replaced, r.Cut, r.Expected)
	out = appendText(appendText(appendText(appendText(out, r.Starter), r.First), r.Reason), r.Message)
	out = appendNumbers(appendText(appendNames(out, p.Approvers), r.ApprovedBy), r.ApprovedMillis, packFlags(&r.Now))
	out = appendFleet(out, c)
	out = appendAttempt(out, c)
	return appendLayers(out, p.Layers)
}

// channelReader reads the parts of a record. Its strings share no memory with the input.
type channelReader struct{ fieldReader }

func (in *channelReader) text() string { return string(in.bytes()) }

func (in *channelReader) duration() time.Duration {
	return time.Duration(in.number()) * time.Millisecond // checkLimits follows
}

func (in *channelReader) ref() ReleaseRef { return ReleaseRef{in.text(), in.number()} }

func (in *channelReader) names() []string { return channelList(in, MaxChannelItems, in.text) }

func (in *channelReader) steps() []Step {
	return channelList(in, MaxChannelItems, func() Step { return Step(in.number()) }) // decodeChannel compares the bytes
}

// channelList reads a list. It stops after one element too many, which the caller refuses.
func channelList[T any](in *channelReader, limit uint64, element func() T) (list []T) {
	for range min(in.number(), limit+1) {
		list = append(list, element())
	}
	return list
}

func decodeChannel(data []byte) (*Channel, error) {
	in, c := &channelReader{fieldReader{rest: data}}, new(Channel)
	p, r := &c.Policy, &c.Rollout
	p.Prefix, p.Steps = in.text(), in.steps()
	p.Bake, p.Timeout, p.Silence, p.TolerancePercent = in.duration(), in.duration(), in.duration(), in.number()
	p.Checks, p.Reporters = in.names(), in.names()
	c.Stable, c.Previous, r.Release, c.StableSince = in.ref(), in.ref(), in.ref(), in.number()
	r.State, r.Start, r.StartMillis, r.EndMillis = RolloutState(in.number()), in.number(), in.number(), in.number() // compared below
	r.Step, r.Replaced, r.Cut, r.Expected = in.number(), in.number(), in.number(), in.number()
	r.Starter, r.First, r.Reason, r.Message = in.text(), in.text(), in.text(), in.text()
	p.Approvers, r.ApprovedBy, r.ApprovedMillis, r.Now = in.names(), in.text(), in.number(), in.number() == 1
	if err := cmp.Or(p.checkLimits(), in.fleet(c), in.attempt(&c.Attempt), in.layers(p)); err != nil {
		return nil, err
	}
	switch {
	case !bytes.Equal(encodeChannel(c), data):
		return nil, invalid("channel", "its %d bytes don't match the stored layout", len(data))
	case r.State > RolloutUndone || r.Cut > CutAll || (r.State == RolloutNone) != (r.Release.Name == ""):
		return nil, invalid("channel", "a rollout can't have state %d, cut %d and release %.80q", r.State, r.Cut, r.Release.Name)
	case c.AwaitsApproval() && (r.Step != 0 || r.First != "" || r.Cut != 0):
		return nil, invalid("channel", "release %.80q can't have readers before its approval", r.Release.Name)
	case max(len(r.Starter), len(r.ApprovedBy)) > MaxAuthorBytes || len(r.First) > MaxReaderNameBytes ||
		max(len(r.Reason), len(r.Message)) > MaxRolloutReasonBytes ||
		max(len(c.Stable.Name), len(c.Previous.Name), len(r.Release.Name)) > MaxReleaseNameBytes:
		return nil, invalid("channel", "a reason may have %d bytes, a starter or approver %d, a reader's name %d and a release's name %d",
			MaxRolloutReasonBytes, MaxAuthorBytes, MaxReaderNameBytes, MaxReleaseNameBytes)
	}
	return c, nil
}

func (s *Snapshot) writeChannels(out *frameWriter) error {
	count := uint64(0)
	for range s.view.AllChannels {
		count++
	}
	if err := out.frame(frameSection, &sectionFields{Frames: count}); err != nil {
		return err
	}
	for namespace, c := range s.view.AllChannels {
		if err := out.frame(frameChannel, &channelFields{namespace, c.Name, c.Revision, encodeChannel(c)}); err != nil {
			return err
		}
	}
	return nil
}

// channels reads the section, which follows the releases. Each namespace claims its channels later.
func (r *frameReader) channels(c *contents, section sectionFields) error {
	if section.Revision != 0 {
		return fmt.Errorf("%w: the channels have revision %d instead of 0", ErrBadSnapshot, section.Revision)
	}
	r.unclaimedChannels = map[string][]*Channel{}
	var last channelFields
	for range section.Frames {
		var f channelFields
		if err := r.expect(frameChannel, &f); err != nil {
			return err
		}
		channel, err := f.channel()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrBadSnapshot, err)
		}
		others := r.unclaimedChannels[f.Namespace]
		ordered := f.Namespace > last.Namespace || f.Namespace == last.Namespace && f.Name > last.Name
		if channel == nil || !ordered || f.IfRevision == 0 || f.IfRevision > c.revision || len(others) == ChannelLimit(c.settings.FeatureLevel) ||
			!channel.coveredBy(r.unclaimed[f.Namespace]) || c.settings.FeatureLevel < channel.level() {
			return fmt.Errorf("%w: channel %s of %s, changed at revision %d of %d, is out of order, over the limits or without its releases",
				ErrBadSnapshot, f.Name, f.Namespace, f.IfRevision, c.revision)
		}
		r.unclaimedChannels[f.Namespace], last = append(others, channel), f
	}
	return nil
}

func (r *frameReader) claimChannels(sp *space) {
	sp.channels = r.unclaimedChannels[sp.name]
	delete(r.unclaimedChannels, sp.name)
	for _, c := range sp.channels {
		sp.bytes += c.bytes()
	}
}

// channels hashes the channels, a whole namespace at a time.
func (b *scrubber) channels() {
	b.spaces.Ascend(after(b.scrub.namespace), func(name string, sp *space) bool {
		size := 0
		for _, c := range sp.channels {
			record := encodeChannel(c)
			b.numbers(c.Revision)
			b.texts(name, c.Name)
			b.bytes(record)
			size += len(record)
		}
		return b.took(scrubCursor{namespace: name}, size)
	})
}
