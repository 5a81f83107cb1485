package rollouts

import (
	"context"
	"errors"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/effective"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file warns of the new values that another environment, such as staging, has tried and taken back.

// reversal is a release whose rollout was withdrawn or undone.
type reversal struct {
	release string
	state   client.RolloutState
}

// reversalsOf returns a channel's reversals since its stable release, and the earlier reversals whose changes are
// still in the keys. An old or busy node can't list them, but the channel's record always has the last rollout.
func (p *preview) reversalsOf(ctx context.Context, other *client.Channel) (reversals []reversal) {
	add := func(r reversal) {
		if !slices.Contains(reversals, r) && len(reversals) < effective.MaxComparedReversals {
			reversals = append(reversals, r)
		}
	}
	if isReversed(other.Rollout) {
		add(reversal{other.Rollout.Release, other.Rollout.State})
	}
	source := client.StartOptions{Revision: p.candidate.revision}
	source.Prefix = other.Policy.Prefix
	found, err := p.reader.client.Withdrawn(ctx, p.reader.namespace, other.Name, source)
	if err != nil {
		return reversals
	}
	for _, change := range found.Changes {
		add(reversal{change.Release, change.State})
	}
	// Withdrawn names one release for each key, but the fields of a file may come from several.
	recent := client.ActivityOptions{
		Namespace: p.reader.namespace, Kind: string(client.RolloutWithdrawn), After: other.StableSince,
	}
	page, err := p.reader.client.Activity(ctx, recent)
	if err != nil {
		return reversals
	}
	for _, revision := range page.Revisions {
		if revision.Event != nil && revision.Event.Channel == other.Name {
			add(reversal{revision.Event.Release, client.RolloutWithdrawn})
		}
	}
	return reversals
}

// addReversalWarnings warns of the changes that another channel has taken back. These warnings come first.
func (p *preview) addReversalWarnings(
	ctx context.Context, changes []fileChange, other *client.Channel, theirStable *snapshot,
) error {
	for _, r := range p.reversalsOf(ctx, other) {
		reversed, err := p.reader.ofRelease(ctx, other, r.release)
		if errors.Is(err, client.CodeNoRelease) {
			continue
		}
		if err != nil {
			return err
		}
		for i := range changes {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			change := &changes[i]
			fields := p.RepeatedFields(change.Key, theirStable.files, reversed.files)
			if len(fields) == 0 {
				continue
			}
			w := effective.Mark{Channel: other.Name, Kind: string(r.state), Release: r.release}
			if len(change.Fields) > 0 { // The names of a hidden file's fields are sensitive too.
				w.Fields = fields
			}
			change.ChannelWarnings = slices.Insert(change.ChannelWarnings, 0, w)
		}
	}
	return nil
}
