package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file writes and reads the channels in a snapshot. It also hashes them for the scrub, which adds the state
// to the state hash slice by slice, to detect corrupt memory. Each slice resumes at a cursor.

func (s *Snapshot) writeChannels(out *frameWriter) error {
	count := uint64(0)
	for range s.view.allChannels {
		count++
	}
	if err := out.writeFrame(frameSection, &sectionFields{Frames: count}); err != nil {
		return err
	}
	for namespace, c := range s.view.allChannels {
		// The frame reuses the command's layout. IfRevision holds the channel's own revision.
		if err := out.writeFrame(frameChannel, &logcmd.SetChannel{
			Namespace: namespace, Name: c.Name, IfRevision: c.Revision, Record: channel.Encode(c),
		}); err != nil {
			return err
		}
	}
	return nil
}

// readChannels reads the channels' section, which follows the releases. attachChannels later moves them into
// their namespaces.
func (r *frameReader) readChannels(c *contents, section sectionFields) error {
	if section.Revision != 0 {
		return fmt.Errorf("%w: the channels have revision %d instead of 0", model.ErrBadSnapshot, section.Revision)
	}
	r.pendingChannels = map[string][]*channel.Channel{}
	var last logcmd.SetChannel
	for range section.Frames {
		var f logcmd.SetChannel
		if err := r.expect(frameChannel, &f); err != nil {
			return err
		}
		record, err := f.Channel()
		if err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		others := r.pendingChannels[f.Namespace]
		ordered := f.Namespace > last.Namespace || (f.Namespace == last.Namespace && f.Name > last.Name)
		if record == nil || !ordered || f.IfRevision == 0 || f.IfRevision > c.revision ||
			len(others) == model.ChannelLimit(c.settings.FeatureLevel) ||
			!hasReleases(record, r.pendingReleases[f.Namespace]) || c.settings.FeatureLevel < channel.RequiredLevel(record) {
			return fmt.Errorf("%w: channel %s of %s, changed at revision %d of %d, is out of order, over the limits or without its releases",
				model.ErrBadSnapshot, f.Name, f.Namespace, f.IfRevision, c.revision)
		}
		r.pendingChannels[f.Namespace], last = append(others, record), f
	}
	return nil
}

// attachChannels moves a namespace's pending channels into it, and charges them to its quota.
func (r *frameReader) attachChannels(ns *mvcc.Namespace) {
	ns.Channels = r.pendingChannels[ns.Name]
	delete(r.pendingChannels, ns.Name)
	for _, c := range ns.Channels {
		ns.Bytes += channel.QuotaBytes(c)
	}
}

// hashChannels hashes the channels, a whole namespace at a time.
func (s *scrubber) hashChannels() {
	s.namespaces.Ascend(model.NextKey(s.scrub.namespace), func(name string, ns *mvcc.Namespace) bool {
		size := 0
		for _, c := range ns.Channels {
			record := channel.Encode(c)
			s.addNumbers(c.Revision)
			s.addTexts(name, c.Name)
			s.addBytes(record)
			size += len(record)
		}
		return s.advance(scrubCursor{namespace: name}, size)
	})
}
