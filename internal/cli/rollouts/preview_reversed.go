package rollouts

import (
	"context"
	"errors"
	"slices"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file marks the new values that another environment, such as staging, has tried and taken back. It compares
// merged files, so it finds a value in a shared layer, and also a copy in this channel's own layer.

// maxComparedReversals limits the withdrawn or undone releases of one channel that a preview reads.
const maxComparedReversals = 5

// reversal is a release whose rollout was withdrawn or undone.
type reversal struct {
	release string
	state   client.RolloutState
}

// reversalsOf returns a channel's last rollout if it was reversed, and the earlier reversals whose changes are still
// in the keys.
func (p *preview) reversalsOf(ctx context.Context, other *client.Channel) (reversals []reversal) {
	if isReversed(other.Rollout) {
		reversals = append(reversals, reversal{other.Rollout.Release, other.Rollout.State})
	}
	source := client.StartOptions{Revision: p.candidate.revision}
	source.Prefix = other.Policy.Prefix
	found, err := p.reader.client.Withdrawn(ctx, p.reader.namespace, other.Name, source)
	if err != nil {
		return reversals // An old or busy node can't search, but the channel's record has the last rollout.
	}
	for _, change := range found.Changes {
		earlier := reversal{change.Release, change.State}
		if !slices.Contains(reversals, earlier) && len(reversals) < maxComparedReversals {
			reversals = append(reversals, earlier)
		}
	}
	return reversals
}

// addReversalMarks marks the changes that another channel has taken back. These marks come first.
func (p *preview) addReversalMarks(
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
			m := mark{Channel: other.Name, Kind: string(r.state), Release: r.release}
			if len(change.Fields) > 0 { // The names of a hidden file's fields are sensitive too.
				m.Fields = fields
			}
			change.Marks = slices.Insert(change.Marks, 0, m)
		}
	}
	return nil
}

// repeatedFields returns the fields of a file that this rollout sets to the values of another channel's reversed
// release, unless that channel's stable release has those values too.
func (p *preview) repeatedFields(name string, theirStable, reversed *snapshot) []string {
	differing := func(from, to *snapshot) fieldList {
		return differingFields(name, from.sources(name, from.layers), to.sources(name, to.layers))
	}
	takenBack := differing(theirStable, reversed)
	if len(takenBack) == 0 {
		return nil
	}
	otherValueHere := differing(reversed, p.candidate)
	return slices.DeleteFunc(differing(p.stable, p.candidate), func(field string) bool {
		return !takenBack.overlaps(field) || otherValueHere.overlaps(field)
	})
}
