package cli

import (
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
)

// Each environment has another name for an overlay that is named for its layer, such as prod/application-prod.yaml. So
// a diff of two environments also compares each base with its paired overlays merged into it.

// pairedDifference is the difference of one file. If the file belongs to a pair, Pair compares the pair's merges.
type pairedDifference struct {
	*command.MergedDifference
	Pair *comparedPair `json:"pair,omitempty"`
}

// comparedPair is the comparison of a base with its overlays. All names are relative to the layers.
type comparedPair struct {
	Base     string   `json:"base"`
	Overlays []string `json:"overlays"`
	// Difference is nil if the merges are equal.
	Difference *command.MergedDifference `json:"difference,omitempty"`
}

// overlaysOf returns the names of a base's paired overlays. It returns nothing for the name of an overlay.
func (s *diffSide) overlaysOf(name string) []string {
	if pair := s.files.PairOf(name); pair.Names[0] == name {
		return pair.Names[1:]
	}
	return nil
}

// pairSources returns the sources of a name, with its paired overlays.
func (s *diffSide) pairSources(name string) []document.Part {
	return s.files.WithOverlays(s.layers, name)
}

// comparePairs returns each pair that can be merged, under all its names.
func comparePairs(env *command.Env, comparer *filepatch.Comparer, from, to *diffSide) map[string]*comparedPair {
	pairs := map[string]*comparedPair{}
	names := slices.Concat(from.files.Names(), to.files.Names())
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		overlays := slices.Compact(slices.Concat(from.overlaysOf(name), to.overlaysOf(name)))
		if len(overlays) == 0 {
			continue
		}
		difference, err := command.CompareMerged(env, comparer, name, from.pairSources(name), to.pairSources(name))
		if err != nil {
			// The framework may still read the files, so this doesn't fail the command.
			env.Warnf("%q can't be merged with %q, so each file is compared alone; pass --profile if they have Spring profiles",
				name, overlays)
			continue
		}
		pair := &comparedPair{Base: name, Overlays: overlays, Difference: difference}
		for _, overlay := range overlays {
			pairs[overlay] = pair
		}
		pairs[name] = pair
	}
	return pairs
}

// joinPairs moves the sources of each paired overlay to the name of its base.
func joinPairs(env *command.Env, comparer *filepatch.Comparer, pairs map[string]*comparedPair, from, to *diffSide) {
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		if pairs[name].Base != name {
			continue
		}
		env.Notef("%q is compared with its overlays %q merged into it", name, pairs[name].Overlays)
		noteOverriddenDifferences(env, comparer, name, from, to)
		for _, side := range []*diffSide{from, to} {
			side.sources[name] = side.pairSources(name)
			for _, overlay := range side.overlaysOf(name) {
				delete(side.sources, overlay)
			}
		}
	}
}

// noteOverriddenDifferences names the fields in which a base differs, unless its pair differs there too. A program may
// still see them: .NET merges a list by index, and a reader of only the base's name gets no overlay.
func noteOverriddenDifferences(env *command.Env, comparer *filepatch.Comparer, name string, from, to *diffSide) {
	before, after := from.pairSources(name), to.pairSources(name)
	shown := comparer.DifferingFields(before, after)
	fields := slices.DeleteFunc(comparer.DifferingFields(from.sources[name], to.sources[name]), shown.Overlaps)
	if len(fields) == 0 {
		return
	}
	where := ""
	isSensitive := func(part document.Part) bool { return env.Hides(part.Key) }
	if !slices.ContainsFunc(slices.Concat(before, after), isSensitive) && fields[0] != "" {
		where = " in " + listFields(fields)
	}
	env.Notef("%q itself also differs%s, which its overlays override; --output json shows each file alone", name, where)
}
