package effective

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// Environments share layers such as base/, so a rollout of prod takes along every change that was made there.
// This file marks the changes that another environment, such as staging, hasn't run, or has tried and taken back.

const (
	// MaxComparedChannels limits the other channels that a preview compares with.
	MaxComparedChannels = 10
	// MaxComparedReversals limits the withdrawn or undone releases of one channel that a preview reads.
	MaxComparedReversals = 5
)

// The kinds of a Mark.
const (
	// MarkMissing means that the other channel's stable release lacks the change.
	MarkMissing = "missing"
	// MarkOverridden means that the other channel's own layers override the change.
	MarkOverridden = "overridden"
	// MarkWithdrawn and MarkUndone mean that the other channel has tried the new value, and has taken it back.
	MarkWithdrawn = "withdrawn"
	MarkUndone    = "undone"
)

// Mark says that another channel hasn't run a change of a shared layer, or has taken a value back.
type Mark struct {
	Channel string `json:"channel"`
	Kind    string `json:"kind"`
	// Release is the other channel's release that was withdrawn or undone.
	Release string `json:"release,omitempty"`
	// Fields are JSON pointers. The list is empty if the file has no fields, or is hidden.
	Fields []string `json:"fields,omitempty"`
}

func (m Mark) String() string {
	var text string
	switch m.Kind {
	case MarkMissing:
		text = "shared with channel " + m.Channel + ", but not in its stable release"
	case MarkWithdrawn, MarkUndone:
		text = "tried in channel " + m.Channel + ", and " + m.Kind + " there with " + m.Release
	case MarkOverridden:
		text = "overridden in channel " + m.Channel + ", so never run there"
	}
	if len(m.Fields) == 0 {
		return text
	}
	return text + ": " + strings.Join(m.Fields, ", ")
}

// environmentName matches the name of a channel that is probably a lasting environment, such as staging-eu.
var environmentName = regexp.MustCompile(
	`(?i)(^|[-_.])(dev|development|test|testing|qa|uat|stage|staging|stg|preprod|canary|prod|production|prd|live)\d*($|[-_.])`)

// Rank orders the channels that a preview may compare with, the lowest first. Lasting environments come first, so
// that many previews such as pr-17 can't hide staging. Next come channels that have taken a release back.
func Rank(channel string, isReversed bool) int {
	switch {
	case environmentName.MatchString(channel):
		return 0
	case isReversed:
		return 1
	}
	return 2
}

// SharedLayers returns the layers of the later state that another channel has too.
func (p *Preview) SharedLayers(others []string) []string {
	return slices.DeleteFunc(slices.Clone(p.After.Layers), func(layer string) bool {
		return !slices.Contains(others, layer)
	})
}

// ChangesIn reports whether a file differs in one of the layers.
func (p *Preview) ChangesIn(layers []string, name string) bool {
	return !slices.EqualFunc(p.Before.Sources(layers, name), p.After.Sources(layers, name), filepatch.EqualContent)
}

// SharedMarks returns the marks that a file's change gets from another channel, whose stable release is theirs.
func (p *Preview) SharedMarks(name, channel string, theirs *layered.Environment) (marks []Mark) {
	shared := p.SharedLayers(theirs.Layers)
	newShared := p.After.Sources(shared, name)
	changedInShared := p.Comparer.DifferingFields(p.Before.Sources(shared, name), newShared)
	if len(changedInShared) == 0 {
		return nil
	}
	// theirsWith returns the other channel's sources, but with the shared layers of one of this channel's sides.
	theirsWith := func(side *layered.Environment) (parts []document.Part) {
		for _, layer := range theirs.Layers {
			from := theirs
			if slices.Contains(shared, layer) {
				from = side
			}
			parts = append(parts, from.WithOverlays([]string{layer}, name)...)
		}
		return parts
	}
	before, after := p.Sources(name)
	changedHere := p.Comparer.DifferingFields(before, after)
	missingThere := p.Comparer.DifferingFields(theirs.Sources(shared, name), newShared)
	otherValueThere := p.Comparer.DifferingFields(theirsWith(p.After), after)
	// This takes another merge, which most changes don't need.
	changedThere := sync.OnceValue(func() filepatch.FieldList {
		return p.Comparer.DifferingFields(theirsWith(p.Before), theirsWith(p.After))
	})

	missing, overridden := Mark{Channel: channel, Kind: MarkMissing}, Mark{Channel: channel, Kind: MarkOverridden}
	for _, field := range changedHere {
		if !changedInShared.Overlaps(field) {
			continue
		}
		if missingThere.Overlaps(field) {
			missing.Fields = append(missing.Fields, field)
		}
		// An overlay that sets the new value itself has run it.
		if otherValueThere.Overlaps(field) && !changedThere().Overlaps(field) {
			overridden.Fields = append(overridden.Fields, field)
		}
	}
	return slices.DeleteFunc([]Mark{missing, overridden}, func(m Mark) bool { return len(m.Fields) == 0 })
}

// RepeatedFields returns the fields of a file that get the values of another channel's withdrawn or undone release,
// unless that channel's stable release has those values too. It compares merged files, so it finds a value in a
// shared layer, and also a copy in this channel's own layer.
func (p *Preview) RepeatedFields(name string, theirStable, reversed *layered.Environment) []string {
	byName := func(e *layered.Environment) []document.Part { return sourcesOf(e, name) }
	// Each environment has another name for the overlay of a pair, so the pair is found by the name of its base.
	baseName := p.After.PairOf(name).Names[0]
	byPair := func(e *layered.Environment) []document.Part { return e.WithOverlays(e.Layers, baseName) }

	repeatedIn := func(sourcesIn func(*layered.Environment) []document.Part) []string {
		takenBack := p.Comparer.DifferingFields(sourcesIn(theirStable), sourcesIn(reversed))
		if len(takenBack) == 0 {
			return nil
		}
		otherValueHere := p.Comparer.DifferingFields(sourcesIn(reversed), sourcesIn(p.After))
		changedHere := p.Comparer.DifferingFields(p.Sources(name))
		return slices.DeleteFunc(changedHere, func(field string) bool {
			return !takenBack.Overlaps(field) || otherValueHere.Overlaps(field)
		})
	}
	fields := slices.Concat(repeatedIn(byName), repeatedIn(byPair))
	slices.Sort(fields)
	return slices.Compact(fields)
}
