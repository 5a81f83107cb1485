package rollouts

import (
	"context"
	"errors"
	"slices"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file warns of the new values that another environment, such as staging, has tried and taken back. It compares
// merged files, so it finds a value in a shared layer, and also a copy in this channel's own layer.

// maxComparedReversals limits the withdrawn or undone releases of one channel that a preview reads.
const maxComparedReversals = 5

// reversal is a release whose rollout was withdrawn or undone.
type reversal struct {
	release string
	state   client.RolloutState
}

// reversalsOf returns a channel's reversals since its stable release, and the earlier reversals whose changes are
// still in the keys. An old or busy node can't list them, but the channel's record always has the last rollout.
func (p *preview) reversalsOf(ctx context.Context, other *client.Channel) (reversals []reversal) {
	add := func(r reversal) {
		if !slices.Contains(reversals, r) && len(reversals) < maxComparedReversals {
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
	recent := client.ActivityOptions{Namespace: p.reader.namespace, Kind: warningWithdrawn, After: other.StableSince}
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
			fields := p.repeatedFields(change.Key, theirStable, reversed)
			if len(fields) == 0 {
				continue
			}
			w := channelWarning{Channel: other.Name, Kind: string(r.state), Release: r.release}
			if len(change.Fields) > 0 { // The names of a hidden file's fields are sensitive too.
				w.Fields = fields
			}
			change.ChannelWarnings = slices.Insert(change.ChannelWarnings, 0, w)
		}
	}
	return nil
}

// repeatedFields returns the fields of a file that this rollout sets to the values of another channel's reversed
// release, unless that channel's stable release has those values too.
func (p *preview) repeatedFields(name string, theirStable, reversed *snapshot) []string {
	byName := func(s *snapshot) []document.Part { return s.sources(name, s.layers) }
	// Each environment has another name for the overlay of a pair, so the pair is found by the name of its base.
	baseName := p.candidate.files.PairOf(name).Names[0]
	byPair := func(s *snapshot) []document.Part { return s.files.WithOverlays(s.layers, baseName) }

	repeatedIn := func(sourcesOf func(*snapshot) []document.Part) []string {
		takenBack := p.comparer.DifferingFields(sourcesOf(theirStable), sourcesOf(reversed))
		if len(takenBack) == 0 {
			return nil
		}
		otherValueHere := p.comparer.DifferingFields(sourcesOf(reversed), sourcesOf(p.candidate))
		changedHere := p.comparer.DifferingFields(byName(p.stable), byName(p.candidate))
		return slices.DeleteFunc(changedHere, func(field string) bool {
			return !takenBack.Overlaps(field) || otherValueHere.Overlaps(field)
		})
	}
	fields := slices.Concat(repeatedIn(byName), repeatedIn(byPair))
	slices.Sort(fields)
	return slices.Compact(fields)
}
