package configchannel

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// spec.after proves only that the other channel has the shared keys. Suppose that base/ changes db.pool, and
// staging/ sets its own db.pool. Staging's readers then never run the new value. This file finds such fields, for
// status.overriddenFields.

const (
	// maxOverriddenFields is the limit of status.overriddenFields.
	maxOverriddenFields = 20
	// maxExaminedKeys limits the changed keys that are searched for such fields, since each takes several requests.
	maxExaminedKeys = 100
)

// overriddenFields is the result of a search, and what it depends on.
type overriddenFields struct {
	inputs overrideInputs
	names  []string
}

type overrideInputs struct {
	keysDigest, ownStable string
	otherRevision         uint64
}

// cachedOverriddenFields returns the next status.overriddenFields. It searches again only after a change of the
// keys or of either channel.
func (r *reconciler) cachedOverriddenFields(
	ctx context.Context, ownStable string, state *channelState,
) ([]string, error) {
	inputs := overrideInputs{r.observed.Keys.Digest, ownStable, r.observed.After.Channel.Revision}
	if ownStable == "" {
		return nil, nil // A first release changes no field.
	}
	if state.overridden.inputs != inputs {
		names, err := r.findOverriddenFields(ctx, ownStable)
		if err != nil {
			return nil, err
		}
		state.overridden = overriddenFields{inputs, names}
	}
	return state.overridden.names, nil
}

// findOverriddenFields names the fields that have changed in the shared layers since a release, and have another
// value for the readers of the other channel.
func (r *reconciler) findOverriddenFields(ctx context.Context, release string) (names []string, _ error) {
	pairs, err := r.otherPairs(ctx)
	if isOutage(err) {
		return nil, err
	}
	examined := 0
	for change, err := range r.changesSince(ctx, release, r.observed.After.Shared) {
		if isNotComparable(err) || examined == maxExaminedKeys || len(names) >= maxOverriddenFields {
			break
		}
		if err != nil {
			return nil, err
		}
		examined++
		found, err := r.overriddenIn(ctx, change, release, pairs)
		if isOutage(err) {
			return nil, err
		}
		// Any other error concerns only this key. The result merely informs, so it must not stop a rollout.
		names = append(names, found...)
	}
	return names[:min(len(names), maxOverriddenFields)], nil
}

// inOther selects the keys that the other channel's readers get, or would get from its next rollout.
func (r *reconciler) inOther() store.ReadOptions {
	if after := &r.observed.After; after.MatchesStable {
		return store.ReadOptions{Release: after.Channel.Stable}
	}
	return store.ReadOptions{Revision: r.observed.Keys.Revision}
}

// otherPairs returns the files of the other channel that have an overlay which is named for its layer. It returns none
// if a layer has more than layered.MaxBaseKeys keys.
func (r *reconciler) otherPairs(ctx context.Context) ([]layered.Pair, error) {
	layers := r.observed.After.Channel.Policy.Layers
	var keys []string
	for i, layer := range slices.Backward(layers) {
		if i == 0 && !layered.MayPair(layers, keys) {
			return nil, nil
		}
		list := store.ListOptions{ReadOptions: r.inOther(), Prefix: layer, Limit: layered.MaxBaseKeys}
		page, err := r.store.List(ctx, r.store.Namespace, list)
		if err != nil || page.Next != "" {
			return nil, err
		}
		for _, entry := range page.Entries {
			keys = append(keys, entry.Key)
		}
	}
	slices.Sort(keys)
	return layered.Pairs(layers, keys), nil
}

func isOutage(err error) bool { return configsync.Explain(err).Reason == v1.ReasonStoreUnavailable }

// overriddenIn names the overridden fields of one changed key, each as "KEY POINTER". It names only the key if that
// has no fields, or is sensitive.
func (r *reconciler) overriddenIn(
	ctx context.Context, change *store.Difference, release string, pairs []layered.Pair,
) ([]string, error) {
	s := r.store
	var sensitive store.Sensitive
	ctx = store.WithSensitive(ctx, &sensitive)
	layer, overlays := r.otherLayersOf(change.Key)
	file := strings.TrimPrefix(change.Key, layer)
	current := store.ReadOptions{Revision: r.observed.Keys.Revision}
	withOverlays := store.RenderOptions{ReadOptions: r.inOther(), Prefix: layer, Overlays: store.Overlay(overlays...)}
	names := []string{file}
	if at := slices.IndexFunc(pairs, func(pair layered.Pair) bool { return pair.Names[0] == file }); at >= 0 {
		names = pairs[at].Names
		withOverlays.Profile = pairs[at].Profile
	}
	withOverlays.Keys = store.Keys(names...)
	override, err := r.lastEntry(ctx, overlays, names, r.inOther())
	if override == nil {
		return nil, err
	}

	alone := func(at store.ReadOptions) store.RenderOptions {
		return store.RenderOptions{ReadOptions: at, Prefix: layer, Keys: store.Keys(file), Profile: withOverlays.Profile}
	}
	before, beforeErr := renderJSON(ctx, s, alone(store.ReadOptions{Release: release}))
	now, nowErr := renderJSON(ctx, s, alone(current))
	merged, mergedErr := renderJSON(ctx, s, withOverlays)
	for _, err := range []error{beforeErr, nowErr, mergedErr} {
		switch {
		case err == nil:
		case isOutage(err):
			return nil, err
		case change.After != nil && bytes.Equal(change.After.Value, override.Value):
			return nil, nil
		default:
			return []string{change.Key}, nil // The overlay replaces the whole value.
		}
	}
	changed, changedErr := filepatch.ChangedFields(before, now)
	otherValueThere, otherErr := filepatch.ChangedFields(now, merged)
	if errors.Join(changedErr, otherErr) != nil {
		return []string{change.Key}, nil
	}
	var fields []string
	for _, pointer := range changed {
		if _, isOverridden := slices.BinarySearch(otherValueThere, pointer); isOverridden {
			fields = append(fields, strings.TrimSpace(change.Key+" "+truncatePointer(pointer)))
		}
	}
	if len(fields) > 0 && sensitive.Any() {
		return []string{change.Key}, nil
	}
	return fields, nil
}

// otherLayersOf returns the other channel's layer that has a shared key, and its own layers that are merged over it.
func (r *reconciler) otherLayersOf(key string) (layer string, overlays []string) {
	after := &r.observed.After
	for _, prefix := range after.Channel.Policy.Layers {
		if strings.HasPrefix(key, prefix) {
			layer = prefix
		} else if layer != "" && !slices.Contains(after.Shared, prefix) {
			overlays = append(overlays, prefix)
		}
	}
	return layer, overlays
}

// lastEntry returns the last entry that a render of some names merges from the layers, or nil.
func (r *reconciler) lastEntry(
	ctx context.Context, layers, names []string, at store.ReadOptions,
) (*store.Entry, error) {
	for _, layer := range slices.Backward(layers) {
		for _, name := range slices.Backward(names) {
			entry, err := r.store.Get(ctx, r.store.Namespace, layer+name, at)
			if !errors.Is(err, store.CodeNotFound) {
				return entry, err
			}
		}
	}
	return nil, nil
}

// renderJSON returns a merged file as JSON, or nil if the file is missing.
func renderJSON(ctx context.Context, s *configsync.Store, options store.RenderOptions) ([]byte, error) {
	options.Format = store.FormatJSON
	options.Optional = store.Optional(store.AnyName) // A layer or a file of a pair may be absent on one side.
	document, err := s.Render(ctx, s.Namespace, options)
	if errors.Is(err, store.CodeNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return document.Bytes, nil
}

// truncatePointer keeps a long field name from filling the status.
func truncatePointer(pointer string) string {
	const maxBytes = 200
	if len(pointer) <= maxBytes {
		return pointer
	}
	return strings.ToValidUTF8(pointer[:maxBytes], "") + "..."
}
