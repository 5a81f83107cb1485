package configset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// An importer may override a field on purpose. But once the source changes that field, its team must learn that this
// importer doesn't run the new value. This file finds such fields, and names those importers in the source's verdict.

// maxOverriddenFields is the limit of an import's status.overriddenFields.
const maxOverriddenFields = 20

// findOverrides returns an import's next status.overriddenFields, each as "KEY POINTER". It examines the fields of the
// last status, and those that the import's writes have changed since a revision.
func (o *observed) findOverrides(
	ctx context.Context, cache client.Reader, s *configsync.Store,
	channels []*v1.ConfigChannel, keys []string, in *importObserved, since uint64,
) (fields []string, _ error) {
	last := in.last.OverriddenFields
	if since == o.revision && len(last) == 0 {
		return nil, nil
	}
	if in.own.areOthersPending {
		fields = slices.Clone(last) // The pods keep a removed override until its rollout.
	}
	for _, channel := range channels {
		exports := o.readExports(ctx, cache, channel.Name).exports
		for _, key := range keys {
			for _, document := range documentsWith(key, channel, exports) {
				found, err := o.overriddenIn(ctx, s, key, document, last, since)
				if isTransient(err) {
					return nil, err
				}
				fields = append(fields, found...) // Any other error means that the file has no fields to compare.
			}
		}
	}
	slices.Sort(fields)
	fields = slices.Compact(fields)
	return fields[:min(len(fields), maxOverriddenFields)], nil
}

// documentsWith returns the renders in which a channel's readers get a key: those of the exports that merge it with
// other files, or else the key's file alone. Each begins at the key's layer.
func documentsWith(key string, channel *v1.ConfigChannel, exports []v1.ConfigExport) (all []store.RenderOptions) {
	policy := store.ChannelPolicy{Prefix: channel.Spec.Prefix, Layers: channel.Spec.Layers}
	layers := policy.Prefixes()
	at := slices.IndexFunc(layers, func(layer string) bool { return strings.HasPrefix(key, layer) })
	if at < 0 {
		return nil
	}
	name := strings.TrimPrefix(key, layers[at])
	file := store.RenderOptions{Prefix: layers[at], Overlays: store.Overlay(layers[at+1:]...), Keys: store.Keys(name)}
	for i := range exports {
		spec := &exports[i].Spec
		merged := file
		merged.Profile = spec.Source.Profile
		if spec.Format != v1.ExportFiles && spec.Format != v1.ExportTree {
			merged.Keys = store.Keys(spec.Source.Keys...)
		}
		hasEveryFile := spec.Format == v1.ExportTree && len(spec.Source.Keys) == 0
		if (hasEveryFile || slices.Contains(spec.Source.Keys, name)) && !slices.Contains(all, merged) {
			all = append(all, merged)
		}
	}
	if len(all) == 0 {
		return []store.RenderOptions{file}
	}
	return all
}

// overriddenIn returns the fields of a key that have another value in a merged document, and that last names or that
// have changed since a revision.
func (o *observed) overriddenIn(
	ctx context.Context, s *configsync.Store, key string, document store.RenderOptions, last []string, since uint64,
) (fields []string, err error) {
	var sensitive store.Sensitive
	render := func(options store.RenderOptions, revision uint64) []byte {
		options.Format, options.Revision = store.FormatJSON, revision
		options.Optional = store.Optional(store.AnyName) // A channel's layer may be empty.
		rendered, renderErr := s.Render(store.WithSensitive(ctx, &sensitive), s.Namespace, options)
		if err = cmp.Or(err, renderErr); err != nil {
			return nil
		}
		return rendered.Bytes
	}
	name := strings.TrimPrefix(key, document.Prefix)
	alone := store.RenderOptions{Prefix: document.Prefix, Keys: store.Keys(name), Profile: document.Profile}
	before, now, merged := render(alone, since), render(alone, o.revision), render(document, o.revision)
	changed, changedErr := filepatch.ChangedFields(before, now)
	differing, differingErr := filepatch.ChangedFields(now, merged)
	if err = cmp.Or(err, errors.Join(changedErr, differingErr)); err != nil {
		return nil, err
	}
	for _, pointer := range differing {
		field := fmt.Sprintf("%s %.200s", key, pointer)
		if sensitive.Any() {
			field = key
		}
		if slices.Contains(changed, pointer) || slices.Contains(last, field) {
			fields = append(fields, field)
		}
	}
	return fields, nil
}

// importersLeftBehind returns a warning that names the importers of some channels which override a changed field, or
// have failed. It returns nil if there are none. The channels' lists of readers show the same names.
func (o *observed) importersLeftBehind(channels []v1.ChannelOfKeys) []string {
	var names []string
	for i := range o.allSets {
		importer := &o.allSets[i]
		isLeftBehind := func(applied v1.Import) bool {
			isSame := func(s v1.ImportStatus) bool { return s.Namespace == applied.Namespace && s.Channel == applied.Channel }
			statuses := importer.Status.Imports
			at := slices.IndexFunc(statuses, isSame)
			return at < 0 || statuses[at].State == v1.ImportFailed || len(statuses[at].OverriddenFields) > 0
		}
		if slices.ContainsFunc(importsFrom(importer, o.set, channels), isLeftBehind) {
			names = append(names, importer.Namespace+"/"+importer.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("The importers %s override a changed field, or their import fails, so they may still run old values.",
		configsync.QuoteSome(names))}
}

// importsFrom returns a ConfigSet's applied imports from the channels of another ConfigSet, the source.
func importsFrom(importer, source *v1.ConfigSet, channels []v1.ChannelOfKeys) []v1.Import {
	return slices.DeleteFunc(slices.Clone(importer.Status.AppliedImports), func(applied v1.Import) bool {
		return !listsChannel(channels, applied.Channel) ||
			!sharesStore(source, importer, importer.Spec.Cluster, applied.Namespace)
	})
}
