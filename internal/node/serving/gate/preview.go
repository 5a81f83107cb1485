package gate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/effective"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxPreviewFiles limits the changed files of one page of a preview.
const maxPreviewFiles = 50

// PreviewRequest asks what a rollout of Channel would change, or else what Writes would change for Layers.
type PreviewRequest struct {
	// Channel is found as by AuthorizeChannel. The candidate is Release, or else the keys at Revision.
	Channel, Prefix, Release string
	Revision                 uint64

	Layers []string
	Writes []config.Operation

	// From is the first name of the page.
	From           string
	HidesSensitive bool
}

// Preview is one page of the merged files that change.
type Preview struct {
	// Revision is the revision of the compared keys, unless the keys are a release.
	Revision     uint64   `json:"revision,omitempty"`
	LayersBefore []string `json:"layersBefore"`
	LayersAfter  []string `json:"layersAfter"`
	// Warnings concern the whole preview.
	Warnings []string        `json:"warnings,omitempty"`
	Changes  []PreviewChange `json:"changes"`
	// Next is the From of the next page.
	Next string `json:"next,omitempty"`
}

// PreviewChange is the change of one merged file.
type PreviewChange struct {
	// Key is relative to the layers, and Sources are the stored keys of both sides.
	Key     string   `json:"key"`
	Sources []string `json:"sources"`
	// Change is created, deleted or modified.
	Change string `json:"change"`
	// Fields has its values only as BeforeText and AfterText, because a browser would round large JSON numbers.
	Fields []filepatch.FieldDifference `json:"fields,omitempty"`
	// Before and After replace Fields for a value that has no fields.
	Before *document.Part `json:"-"`
	After  *document.Part `json:"-"`
	// MergeError says why a side can't be merged.
	MergeError string `json:"mergeError,omitempty"`
	// Hidden replaces the fields and values if a source is sensitive.
	Hidden   bool                `json:"hidden,omitempty"`
	Marks    []effective.Mark    `json:"marks,omitempty"`
	Override *effective.Override `json:"override,omitempty"`
}

// previewer builds one Preview.
type previewer struct {
	effective.Preview
	call    *Call
	view    *config.View
	request PreviewRequest
	result  Preview
}

// Preview compares merged files, as "conclave rollout start" does. It checks the caller's permissions itself.
func (c *Call) Preview(
	ctx context.Context, request PreviewRequest, readOpts config.ReadOptions,
) (_ Preview, meta config.Standing, err error) {
	namespace := c.request.Namespace
	if request.Channel == "" {
		err = c.Admit(ctx, needsOnPrefixes(namespace, access.Read, request.Layers...))
	} else {
		err = c.AdmitByLayers(ctx, request.Prefix, access.Read, func(view *config.View) []Extent {
			if channel := view.Channel(namespace, request.Channel); channel != nil {
				return []Extent{ChannelExtent(channel)}
			}
			return nil
		})
	}
	if err != nil {
		return Preview{}, meta, err
	}
	view, meta, err := c.View(ctx, readOpts)
	if err != nil {
		return Preview{}, meta, err
	}
	var channel *config.Channel
	if request.Channel != "" {
		if channel, err = c.AuthorizeChannel(ctx, view, request.Channel, request.Prefix, access.Read); err != nil {
			return Preview{}, meta, err
		}
	}
	p := &previewer{call: c, view: view, request: request, result: Preview{Changes: []PreviewChange{}}}
	p.Comparer.Workspace = c.gate.store.Workspace()
	err = c.withParser(ctx, func(ctx context.Context) error {
		if channel == nil {
			return p.previewWrites(ctx)
		}
		return p.previewRollout(ctx, channel)
	})
	return p.result, meta, err
}

func (p *previewer) previewWrites(ctx context.Context) error {
	layers := p.request.Layers
	p.result.Revision = p.view.Revision
	stored, err := p.readKeys(p.view, p.view.Revision, layers)
	if err != nil {
		return err
	}
	written := maps.Clone(stored)
	for _, write := range p.request.Writes {
		delete(written, write.Key)
		if write.Kind == config.OperationPut {
			written[write.Key] = document.Part{Key: write.Key, MediaType: write.MediaType, Value: write.Value}
		}
	}
	p.Before, p.After = layered.NewEnvironment(layers, stored), layered.NewEnvironment(layers, written)
	return p.compare(ctx)
}

func (p *previewer) previewRollout(ctx context.Context, channel *config.Channel) (err error) {
	release := p.request.Release
	if release == "" {
		p.result.Revision = cmp.Or(p.request.Revision, p.view.Revision)
		p.After, err = p.read(p.view, p.result.Revision, channel, channel.Policy.Layers)
	} else {
		p.After, err = p.readRelease(channel, release, true)
	}
	if err != nil {
		return err
	}
	if p.Before, err = p.readRelease(channel, channel.Stable.Name, true); err != nil {
		return err
	}
	if release != "" {
		_, err := readerdoc.ShortFormLayers(p.view, p.call.request.Namespace, channel, release)
		if errors.Is(err, config.ErrRender) {
			p.warn("readers that name only the channel can't read release " + release +
				", because it doesn't record the channel's layers")
		}
	}
	if err := p.compare(ctx); err != nil {
		return err
	}
	p.addMarks(ctx, channel)
	return nil
}

func (p *previewer) warn(text string) { p.result.Warnings = append(p.result.Warnings, text) }

// readRelease reads a channel's keys in a release, with the layers that its readers merge. The name "" gives no keys.
func (p *previewer) readRelease(channel *config.Channel, name string, warns bool) (*layered.Environment, error) {
	namespace, layers := p.call.request.Namespace, channel.Policy.Layers
	if name == "" {
		return layered.NewEnvironment(layersOrKeys(layers), nil), nil
	}
	pinned, err := p.view.AtRelease(namespace, name)
	if err != nil {
		return nil, err
	}
	if _, err := readerdoc.ShortFormLayers(p.view, namespace, channel, name); err == nil && len(layers) > 0 {
		if recorded := pinned.Pinned().Layers.List(); p.call.mayReadAll(namespace, recorded...) {
			layers = recorded
		} else if warns {
			p.warn("the changes are incomplete, because release " + name + " has a layer that you may not read")
		}
	}
	return p.read(pinned, pinned.Revision, channel, layers)
}

// layersOrKeys gives a channel without layers the single layer "", so that its files have their full keys as names.
func layersOrKeys(layers []string) []string {
	if len(layers) == 0 {
		return []string{""}
	}
	return layers
}

func (p *previewer) read(
	view *config.View, revision uint64, channel *config.Channel, layers []string,
) (*layered.Environment, error) {
	prefixes := layers
	if len(layers) == 0 {
		prefixes = []string{channel.Policy.Prefix}
	}
	keys, err := p.readKeys(view, revision, prefixes)
	return layered.NewEnvironment(layersOrKeys(layers), keys), err
}

// readKeys returns the keys of some prefixes. Their values stay in the store's memory.
func (p *previewer) readKeys(view *config.View, revision uint64, prefixes []string) (map[string]document.Part, error) {
	keys := map[string]document.Part{}
	for _, prefix := range prefixes {
		entries, err := view.Scan(p.call.request.Namespace, prefix, revision)
		if err != nil {
			return nil, err
		}
		for entry := range entries {
			if len(keys) == MaxPairedKeys {
				return nil, problem.ReplyTooLarge.Because("the layers hold more than %d keys, which is too many for a preview",
					MaxPairedKeys)
			}
			keys[entry.Key] = partOf(entry)
		}
	}
	return keys, nil
}

func (p *previewer) hides(key string) bool {
	return p.request.HidesSensitive && p.call.IsSensitive(p.call.request.Namespace, key)
}

// compare fills one page with changes.
func (p *previewer) compare(ctx context.Context) error {
	p.result.LayersBefore, p.result.LayersAfter = p.Before.Layers, p.After.Layers
	names := p.Names()
	first, _ := slices.BinarySearch(names, p.request.From)
	usedBytes := 0
	for _, name := range names[first:] {
		before, after := p.Sources(name)
		if slices.EqualFunc(before, after, filepatch.EqualContent) {
			continue
		}
		if usedBytes > 0 && (usedBytes > maxAskedBytes || len(p.result.Changes) == maxPreviewFiles || ctx.Err() != nil) {
			p.result.Next = name
			break
		}
		difference, err := p.Comparer.Compare(before, after)
		if errors.Is(err, config.ErrOverloaded) || errors.Is(err, config.ErrMemoryFull) {
			return err
		}
		for _, source := range slices.Concat(before, after) {
			usedBytes += len(source.Key) + len(source.Value)
		}
		if difference != nil || err != nil {
			change := p.newChange(name, difference, err)
			p.result.Changes = append(p.result.Changes, change)
			usedBytes += change.size()
		}
	}
	return nil
}

func (p *previewer) newChange(name string, difference *filepatch.Difference, mergeErr error) PreviewChange {
	before, after := p.Sources(name)
	change := PreviewChange{Key: name, Change: "modified"}
	switch {
	case len(before) == 0:
		change.Change = "created"
	case len(after) == 0:
		change.Change = "deleted"
	}
	for _, source := range slices.Concat(before, after) {
		if !slices.Contains(change.Sources, source.Key) {
			change.Sources = append(change.Sources, source.Key)
		}
	}
	change.Hidden = slices.ContainsFunc(change.Sources, p.hides)
	change.Override = effective.FindOverride(p.Comparer.Workspace, name, before, p.After, p.hides)
	switch {
	case mergeErr != nil:
		change.MergeError = strings.ReplaceAll(mergeErr.Error(), "\n", "; ")
	case !change.Hidden:
		change.Fields, change.Before, change.After = difference.Fields, difference.Before, difference.After
	}
	for i, field := range change.Fields {
		field.BeforeText = cmp.Or(field.BeforeText, string(field.Before))
		field.AfterText = cmp.Or(field.AfterText, string(field.After))
		field.Before, field.After = nil, nil
		change.Fields[i] = field
	}
	return change
}

// size returns about how many bytes a change takes in the response.
func (c PreviewChange) size() (bytes int) {
	for _, field := range c.Fields {
		bytes += len(field.Field) + len(field.BeforeText) + len(field.AfterText)
	}
	for _, side := range []*document.Part{c.Before, c.After} {
		if side != nil {
			bytes += len(side.Value)
		}
	}
	return bytes
}

// addMarks compares the changes with the other channels that share a layer. The preview is useful without that, so a
// failure is only a warning.
func (p *previewer) addMarks(ctx context.Context, own *config.Channel) {
	others := slices.DeleteFunc(slices.Clone(p.view.Channels(p.call.request.Namespace)), func(c *config.Channel) bool {
		shared := p.SharedLayers(c.Policy.Layers)
		changesShared := func(change PreviewChange) bool { return p.ChangesIn(shared, change.Key) }
		// A user may have copied a withdrawn value from the other channel's own layer.
		matters := len(shared) > 0 && (isReversed(c) || slices.ContainsFunc(p.result.Changes, changesShared))
		return c.Name == own.Name || len(p.result.Changes) == 0 || !matters || !p.call.CanSee("", ChannelExtent(c))
	})
	if len(others) > effective.MaxComparedChannels {
		p.warn("many other channels share a changed layer, and the changes are compared with only some")
		slices.SortStableFunc(others, func(a, b *config.Channel) int {
			return cmp.Or(cmp.Compare(effective.Rank(a.Name, isReversed(a)), effective.Rank(b.Name, isReversed(b))),
				cmp.Compare(b.StableSince, a.StableSince))
		})
		others = others[:effective.MaxComparedChannels]
	}
	for _, other := range others {
		if err := p.addMarksOf(ctx, other); err != nil {
			p.warn("it is unknown whether channel " + other.Name + " has run these changes, because the comparison failed or took too long")
		}
	}
}

func isReversed(c *config.Channel) bool {
	return c.Rollout.State == config.RolloutWithdrawn || c.Rollout.State == config.RolloutUndone
}

func (p *previewer) addMarksOf(ctx context.Context, other *config.Channel) error {
	theirs, err := p.readRelease(other, other.Stable.Name, false)
	if err != nil {
		return err
	}
	// add marks each change. The names of a hidden file's fields are sensitive too.
	add := func(marksOf func(name string) []effective.Mark) error {
		for i := range p.result.Changes {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			change := &p.result.Changes[i]
			for _, mark := range marksOf(change.Key) {
				if len(change.Fields) == 0 {
					mark.Fields = nil
				}
				change.Marks = append(change.Marks, mark)
			}
		}
		return nil
	}
	for _, reversal := range p.reversalsOf(other) {
		release := reversal.Release()
		reversed, err := p.readRelease(other, release, false)
		if err != nil {
			return err
		}
		err = add(func(name string) []effective.Mark {
			fields := p.RepeatedFields(name, theirs, reversed)
			if len(fields) == 0 {
				return nil
			}
			return []effective.Mark{{Channel: other.Name, Kind: reversal.State(), Release: release, Fields: fields}}
		})
		if err != nil {
			return err
		}
	}
	return add(func(name string) []effective.Mark { return p.SharedMarks(name, other.Name, theirs) })
}

// reversalsOf returns a channel's reversals since its stable release, and the earlier reversals whose changes are
// still in the keys.
func (p *previewer) reversalsOf(other *config.Channel) []withdrawn.Reversal {
	namespace := p.call.request.Namespace
	all := withdrawn.ReversalsOf(p.view, namespace, other)
	if len(all) == 0 {
		return nil
	}
	found, _ := withdrawn.Find(p.view, namespace, other, all, "", p.result.Revision) // The recent ones count anyway.
	all = slices.DeleteFunc(all, func(r withdrawn.Reversal) bool {
		isInKeys := slices.ContainsFunc(found.Changes, func(c withdrawn.Change) bool { return c.Release == r.Release() })
		return !r.IsRecent() && !isInKeys
	})
	return all[:min(len(all), effective.MaxComparedReversals)]
}
