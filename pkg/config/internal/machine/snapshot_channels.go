package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

func (s *Snapshot) writeChannels(out *frameWriter) error {
	count := uint64(0)
	for range s.view.allChannels {
		count++
	}
	if err := out.frame(frameSection, &sectionFields{Frames: count}); err != nil {
		return err
	}
	for namespace, c := range s.view.allChannels {
		if err := out.frame(frameChannel, &logcmd.SetChannel{
			Namespace: namespace, Name: c.Name, IfRevision: c.Revision, Record: channel.Encode(c),
		}); err != nil {
			return err
		}
	}
	return nil
}

// channels reads the section, which follows the releases. Each namespace claims its channels later.
func (r *frameReader) channels(c *contents, section sectionFields) error {
	if section.Revision != 0 {
		return fmt.Errorf("%w: the channels have revision %d instead of 0", model.ErrBadSnapshot, section.Revision)
	}
	r.unclaimedChannels = map[string][]*channel.Channel{}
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
		others := r.unclaimedChannels[f.Namespace]
		ordered := f.Namespace > last.Namespace || f.Namespace == last.Namespace && f.Name > last.Name
		if record == nil || !ordered || f.IfRevision == 0 || f.IfRevision > c.revision ||
			len(others) == model.ChannelLimit(c.settings.FeatureLevel) ||
			!hasReleases(record, r.unclaimed[f.Namespace]) || c.settings.FeatureLevel < channel.RequiredLevel(record) {
			return fmt.Errorf("%w: channel %s of %s, changed at revision %d of %d, is out of order, over the limits or without its releases",
				model.ErrBadSnapshot, f.Name, f.Namespace, f.IfRevision, c.revision)
		}
		r.unclaimedChannels[f.Namespace], last = append(others, record), f
	}
	return nil
}

func (r *frameReader) claimChannels(sp *mvcc.Namespace) {
	sp.Channels = r.unclaimedChannels[sp.Name]
	delete(r.unclaimedChannels, sp.Name)
	for _, c := range sp.Channels {
		sp.Bytes += channel.QuotaBytes(c)
	}
}

// channels hashes the channels, a whole namespace at a time.
func (b *scrubber) channels() {
	b.spaces.Ascend(model.NextKey(b.scrub.namespace), func(name string, sp *mvcc.Namespace) bool {
		size := 0
		for _, c := range sp.Channels {
			record := channel.Encode(c)
			b.numbers(c.Revision)
			b.texts(name, c.Name)
			b.bytes(record)
			size += len(record)
		}
		return b.took(scrubCursor{namespace: name}, size)
	})
}
