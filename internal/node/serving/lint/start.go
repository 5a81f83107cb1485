package lint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The start of a rollout is compared with the channel's stable release. The caller may read all layers.

// snapshot is the keys of a release or revision, with the layers that readers merge. The zero value has no keys.
type snapshot struct {
	view      *config.View
	namespace string
	revision  uint64
	layers    []string
}

// releaseSnapshot returns a release with the layers that readers of a channel merge from it.
func releaseSnapshot(view *config.View, namespace, name string, channel *config.Channel) snapshot {
	pinned, err := view.AtRelease(namespace, name)
	if err != nil {
		return snapshot{}
	}
	s := snapshot{pinned, namespace, pinned.Revision, channel.Policy.Layers}
	if _, err := readerdoc.ShortFormLayers(view, namespace, channel, name); err == nil && len(s.layers) > 0 {
		s.layers = pinned.Pinned().Layers.List()
	}
	return s
}

// sources returns the values of those keys that are in one of the layers.
func (s snapshot) sources(keys []string) (parts []document.Part) {
	for _, key := range keys {
		if (layered.Stack{Layers: s.layers}).LayerIndex(key) < 0 {
			continue
		}
		if entry, _ := s.view.GetAt(s.namespace, key, s.revision); entry != nil {
			parts = append(parts, partOf(entry))
		}
	}
	return parts
}

// namesakes returns the values that have a name in their layers.
func (s snapshot) namesakes(name string) []document.Part {
	keys := make([]string, len(s.layers))
	for i, layer := range s.layers {
		keys[i] = layer + name
	}
	return s.sources(keys)
}

// keys returns the sorted keys of some layers.
func (s snapshot) keys(layers []string) (keys []string) {
	for _, layer := range layers {
		for file := range s.files(layer) {
			keys = append(keys, file.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (s snapshot) files(prefix string) iter.Seq[document.Part] {
	return func(yield func(document.Part) bool) {
		entries, err := s.view.Scan(s.namespace, prefix, s.revision)
		if err == nil { // A release lacks the prefixes that it doesn't hold.
			entries(func(entry *config.Entry) bool { return yield(partOf(entry)) })
		}
	}
}

func (s snapshot) release() layered.Release { return layered.Release{Layers: s.layers, Files: s.files} }

// target returns the keys that a start rolls out, and the end of the diff that leads to them.
func (c Check) target(channel *config.Channel, a *rollout.Action) (snapshot, config.DiffOptions) {
	if a.Release == "" {
		revision := cmp.Or(a.Revision, c.View.Revision)
		return snapshot{c.View, c.Namespace, revision, channel.Policy.Layers}, config.DiffOptions{To: revision}
	}
	next := releaseSnapshot(c.View, c.Namespace, a.Release, channel)
	if !c.Caller.MayReadAll(c.Namespace, next.layers...) { // The channel may have dropped a layer since.
		next.layers = channel.Policy.Layers
	}
	return next, config.DiffOptions{ToRelease: a.Release}
}

// Start finds the harms of a start, whose release or revision must exist. It checks every merged file that has changed.
func (c Check) Start(ctx context.Context, channel *config.Channel, a *rollout.Action) Report {
	next, diff := c.target(channel, a)
	// A held channel serves nothing, so no start makes it worse.
	if channel.Held != "" || isKnownToReaders(c.View, channel, a, next, diff) {
		return Report{}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Linter.writeTimeout/2)
	defer cancel()
	if c.Linter.Starts.Enter(ctx, c.Namespace) != nil {
		return Report{IsIncomplete: true, SkipsSchemas: c.hasMergedSchema(next)}
	}
	defer c.Linter.Starts.Leave(c.Namespace)
	h := c.newHarmSearch()
	diff.FromRelease = channel.Stable.Name
	h.checkRelease(ctx, c.View, channel, next, diff)
	if a.Release == "" { // A release is always named on purpose.
		h.checkRepeat(c.View, channel, next, a.Now)
	}
	h.Advice = nil // The channel has its own warnings of empty layers.
	return h.report()
}

// hasMergedSchema reports whether a schema may apply to a merged file. A schema of only the last layer never does.
func (c Check) hasMergedSchema(s snapshot) bool {
	for _, schema := range c.View.Schemas(c.Namespace) {
		for _, layer := range s.layers[:max(len(s.layers)-1, 0)] {
			if strings.HasPrefix(layer, schema.Prefix) || strings.HasPrefix(schema.Prefix, layer) {
				return true
			}
		}
	}
	return false
}

// isKnownToReaders reports whether a start has the values of the stable, the previous or the running release.
func isKnownToReaders(
	view *config.View, channel *config.Channel, a *rollout.Action, next snapshot, diff config.DiffOptions,
) bool {
	known := []string{channel.Stable.Name, channel.Previous.Name}
	if channel.Rollout.State == config.RolloutRunning && (!a.Now || channel.Rollout.Now) {
		known = append(known, channel.Rollout.Release.Name)
	}
	return slices.ContainsFunc(known, func(release string) bool {
		if release == "" || a.Release != "" {
			return release != "" && release == a.Release
		}
		diff.FromRelease = release
		hasSameLayers := slices.Equal(releaseSnapshot(view, next.namespace, release, channel).layers, next.layers)
		return hasSameLayers && rollout.NoDifference(view, next.namespace, &channel.Policy, diff)
	})
}

// checkRelease applies the rules for the layers and the merged files. diff leads from the stable release to next.
func (h *harmSearch) checkRelease(
	ctx context.Context, view *config.View, channel *config.Channel, next snapshot, diff config.DiffOptions,
) {
	if len(next.layers) == 0 {
		return
	}
	stable := releaseSnapshot(view, next.namespace, channel.Stable.Name, channel)
	var merges []layered.Merge
	for _, name := range changedNames(view, channel, diff, stable, next) {
		m := layered.Merge{Before: stable.namesakes(name), After: next.namesakes(name), Layers: next.layers}
		merges = append(merges, m)
	}
	h.CheckLayers(stable.release(), next.release(), merges)
	// Force overrides no schema. So the merges with one come first, and a forced start needn't wait for the others.
	var withSchema, others []layered.Merge
	for _, m := range slices.Concat(merges, h.check.pairsOf(stable, next)) {
		if len(h.check.schemaKeys(m)) > 0 {
			withSchema = append(withSchema, m)
		} else {
			others = append(others, m)
		}
	}
	endsSearch := func(m layered.Merge) bool { return !h.checkMerge(ctx, m) }
	h.skipsSchemas = slices.ContainsFunc(withSchema, endsSearch) || errors.Is(h.Err, config.ErrOverloaded)
	if h.skipsSchemas || slices.ContainsFunc(others, endsSearch) {
		return
	}
	h.CheckRenames(next.release(), merges)
	h.CheckSpellings(next.release(), merges)
	if diff.ToRelease != "" {
		_, stableErr := readerdoc.ShortFormLayers(view, next.namespace, channel, channel.Stable.Name)
		_, err := readerdoc.ShortFormLayers(view, next.namespace, channel, diff.ToRelease)
		if err != nil && stableErr == nil {
			h.Add(layered.Harm{Rule: remedy.RuleReleaseLayers, Text: fmt.Sprintf(
				"release %s doesn't record the layers of channel %s, so readers that name only the channel would get an error; "+
					"roll out the keys instead of a named release", diff.ToRelease, channel.Name)}, true)
		}
	}
}

// pairsOf returns the pairs of next to which a schema may apply.
func (c Check) pairsOf(stable, next snapshot) (merges []layered.Merge) {
	if !c.hasMergedSchema(next) || !layered.MayPair(next.layers, next.keys(next.layers[1:])) {
		return nil
	}
	for _, pair := range layered.AllPairs(layered.Stack{Layers: next.layers}, next.keys(next.layers)) {
		merges = append(merges, pair.Merge(stable.sources(pair.Candidates), next.sources(pair.Candidates)))
	}
	return merges
}

// changedNames returns the names of the merged files that may differ between two snapshots.
func changedNames(view *config.View, channel *config.Channel, diff config.DiffOptions, stable, next snapshot) []string {
	names := map[string]bool{}
	stack := layered.Stack{Layers: next.layers}
	isComparable := slices.Equal(stable.layers, next.layers) && slices.Equal(next.layers, channel.Policy.Layers)
	if isComparable {
		diff.Limit = config.MaxListLimit
		for page, err := range rollout.DiffPages(view, next.namespace, &channel.Policy, diff) {
			isComparable = err == nil
			for _, d := range page.Differences {
				names[d.Key[len(next.layers[stack.LayerIndex(d.Key)]):]] = true
			}
		}
	}
	if !isComparable {
		for _, layer := range next.layers[1:] { // A file that only the base has isn't merged.
			for file := range next.files(layer) {
				names[file.Key[len(layer):]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// checkRepeat applies the rule for a start that brings back a release which was taken from the readers.
func (h *harmSearch) checkRepeat(view *config.View, channel *config.Channel, next snapshot, skipsSteps bool) {
	change, isRepeated := withdrawn.Repeated(view, next.namespace, channel, next.view, next.revision, skipsSteps)
	if isRepeated {
		// A person may have undone a forced repeat too. The digest that forced it must not do so again.
		h.Add(layered.Harm{Rule: remedy.RuleUndone, Key: change.Key, Occasion: change.LastRelease, Text: fmt.Sprintf(
			"release %s was %s, and readers would get all its changes again; revert or correct them in the keys first",
			change.Release, change.State)}, true)
	}
}
