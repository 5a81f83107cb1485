package configexport

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// An export's source consists of layers: a base prefix, and overlay prefixes whose keys override it. This file
// detects a name of the spec that matches nothing, or content without entries, which the export refuses to deliver.
//
// The export doesn't leave that to the node's 404. It must still be able to return to a release from before a file
// was added, and its members may be older than the operator.

// unmatchedNameProblem returns which layers or files of the spec match nothing, or the zero value. An undo may
// rightly return to a release without them, and a copy of a ConfigMap may be empty.
func (o *observed) unmatchedNameProblem(r readResult) configsync.ConditionReason {
	source := &o.export.Spec.Source
	if r.undone || r.isOldContent || o.export.Spec.CopyOf != "" {
		return configsync.ConditionReason{}
	}
	absent := withoutOptional(source, r.content.absentLayers)
	if slices.Contains(absent, source.Prefix) {
		return emptyPrefixProblem(source.Prefix)
	}
	if len(absent) > 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "The overlays %s have no keys. Write some, correct spec.source.overlays, "+
			"or list them in spec.source.optional.", configsync.QuoteSome(absent))
	}
	absent = slices.DeleteFunc(withoutOptional(source, source.Keys), func(name string) bool {
		return slices.ContainsFunc(r.content.layers(source), func(layer string) bool {
			return slices.Contains(r.content.sources, layer+name)
		})
	})
	if len(absent) > 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "No layer has the keys %s. Write them, correct spec.source.keys, "+
			"or list them in spec.source.optional.", configsync.QuoteSome(absent))
	}
	return configsync.ConditionReason{}
}

// withoutOptional returns a copy of some layers or files, without those that the source marks as optional.
func withoutOptional(source *v1.ExportSource, names []string) []string {
	if slices.Contains(source.Optional, store.AnyName) {
		return nil
	}
	isOptional := func(name string) bool { return slices.Contains(source.Optional, name) }
	return slices.DeleteFunc(slices.Clone(names), isOptional)
}

func emptyPrefixProblem(prefix string) configsync.ConditionReason {
	return configsync.Reasonf(v1.ReasonSourceEmpty, "Prefix %q has no keys to export. Write some, or correct spec.source.",
		prefix)
}

// emptyContentProblem returns why the content has nothing to export, or the zero value.
func (o *observed) emptyContentProblem(c content) configsync.ConditionReason {
	source := &o.export.Spec.Source
	switch {
	case o.export.Spec.CopyOf != "" || len(c.files) > 0:
		// A copy of a ConfigMap may be empty. Where that would be wrong, observeOriginal has already substituted
		// other content, such as what the copy holds now.
		return configsync.ConditionReason{}
	case len(source.Keys) == 0:
		return emptyPrefixProblem(c.layers(source)[0])
	case len(c.sources) > 0:
		return configsync.Reasonf(v1.ReasonSourceEmpty, "The keys %s have no fields to export. Write some, or correct spec.source.",
			configsync.QuoteSome(c.sources))
	case namesOnlyChannel(source): // The render has failed, so it names no layers.
		return configsync.Reasonf(v1.ReasonSourceEmpty, "None of the keys %s exists in channel %s. Write one and roll it out, or correct spec.source.",
			configsync.QuoteSome(source.Keys), source.Channel)
	}
	return configsync.Reasonf(v1.ReasonSourceEmpty, "None of the keys %s exists under %s. Write one, or correct spec.source.",
		configsync.QuoteSome(source.Keys), configsync.QuoteSome(layersOf(source)))
}

// isReturn reports whether a channel's content is the export's current or previous content.
func (o *observed) isReturn(r readResult) bool {
	status := &o.export.Status
	digest := o.digest(r.content.files)
	return o.export.Spec.Source.Channel != "" && (digest == status.Digest || digest == status.PreviousDigest)
}

// emptyOverlays lists the overlays that contribute no key, and aren't optional.
func (o *observed) emptyOverlays(c content) (empty []string) {
	source := &o.export.Spec.Source
	for i, overlay := range c.layers(source)[1:] {
		if c.keyCounts[i+1] == 0 {
			empty = append(empty, overlay)
		}
	}
	return withoutOptional(source, empty)
}

// syncedCondition returns the Ready condition for a current object. It lists the overlays that add nothing, and
// the render's warnings.
func (o *observed) syncedCondition(c content) configsync.ConditionReason {
	source := &o.export.Spec.Source
	message := fmt.Sprintf("%s %s is current.", o.target().kind, o.objectName())
	empty := o.emptyOverlays(c)
	if len(empty) > 0 && len(source.Keys) == 0 {
		message += fmt.Sprintf(" The overlays %s have no keys.", configsync.QuoteSome(empty))
	} else if len(empty) > 0 {
		message += fmt.Sprintf(" The overlays %s have none of source.keys.", configsync.QuoteSome(empty))
	}
	warnings := c.warnings
	if len(warnings) > 0 && len(o.sensitive) > 0 {
		warnings = []string{"the render has warnings that may quote sensitive values; conclave render shows them"}
	}
	for _, warning := range warnings {
		message += " Warning: " + warning + "."
	}
	return configsync.Reasonf(v1.ReasonSynced, "%s", message)
}
