package configexport

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// An export's source consists of layers: a base prefix, and overlay prefixes whose keys override it. This file
// detects content that lacks a layer or a file, which the export then refuses to deliver.

// unmatchedNameProblem returns which overlays or files of the spec match nothing, or the zero value. An undo may
// rightly return to a release without them. A fallback must repeat its agent's options, even an overlay that is still
// empty.
func (o *observed) unmatchedNameProblem(r readResult) configsync.ConditionReason {
	source := &o.export.Spec.Source
	if r.undone || r.isOldContent || o.export.Spec.Fallback {
		return configsync.ConditionReason{}
	}
	if len(r.content.absentOverlays) > 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "The overlays %s have no keys. Write some, or correct spec.source.overlays.",
			configsync.QuoteSome(r.content.absentOverlays))
	}
	absent := slices.DeleteFunc(slices.Clone(source.Keys), func(name string) bool {
		return slices.ContainsFunc(r.content.layers(source), func(layer string) bool {
			return slices.Contains(r.content.sources, layer+name)
		})
	})
	if len(absent) > 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "No layer has the keys %s. Write them, if only as files without fields, "+
			"or correct spec.source.keys.", configsync.QuoteSome(absent))
	}
	return configsync.ConditionReason{}
}

// missingSourceProblem returns which layer or file the content has lost, or the zero value. If prod/ is deleted by
// mistake, production must not restart on the base's values.
func (o *observed) missingSourceProblem(r readResult) configsync.ConditionReason {
	source := &o.export.Spec.Source
	if o.export.Spec.CopyOf != "" {
		// A copy of a ConfigMap may be empty. Where that would be wrong, observeOriginal has already substituted
		// other content, such as the copy's current content.
		return configsync.ConditionReason{}
	}
	if len(source.Keys) > 0 {
		return o.missingFileProblem(r)
	}
	// keyCounts has one count for each layer: the base prefix at index 0, and then the overlays.
	lacksBase := r.content.keyCounts[0] == 0 && configsync.OwningSet(o.export) == ""
	if lacksBase || len(r.content.files) == 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "Prefix %q has no keys to export. Write some, or correct spec.source.",
			r.content.layers(source)[0])
	}
	remedy := "remove it from spec.source.overlays"
	if r.content.channelLayers != nil {
		remedy = "remove it from the channel's layers"
	}
	_, empty := o.partitionOverlays(r.content)
	for _, overlay := range empty {
		if slices.Contains(o.export.Status.FilledOverlays, overlay) && !o.mayShrink(r) {
			return configsync.Reasonf(v1.ReasonSourceEmpty, "Overlay %q was emptied. Restore its keys, or %s.", overlay, remedy)
		}
	}
	return configsync.ConditionReason{}
}

// mayShrink reports whether the content may lack a file or an overlay that the export had before. That is
// allowed if the spec names a release, or if a channel returns to earlier content. For example, if a rollout
// added the first keys under prod/, its withdrawal or undo must empty that overlay again.
//
// The export of an environment may always shrink, because its ConfigSet refuses a misspelled folder.
func (o *observed) mayShrink(r readResult) bool {
	return o.export.Spec.Source.Release != "" || r.undone || o.isReturn(r) || configsync.OwningSet(o.export) != ""
}

// isReturn reports whether a channel's content is the export's current or previous content.
func (o *observed) isReturn(r readResult) bool {
	status := &o.export.Status
	digest := o.digest(r.content.files)
	return o.export.Spec.Source.Channel != "" && (digest == status.Digest || digest == status.PreviousDigest)
}

// missingFileProblem is missingSourceProblem for an export with source.keys.
func (o *observed) missingFileProblem(r readResult) configsync.ConditionReason {
	source := &o.export.Spec.Source
	if len(r.content.sources) == 0 && namesOnlyChannel(source) {
		// The render has failed, so it names no layers.
		return configsync.Reasonf(v1.ReasonSourceEmpty, "None of the keys %s exists in channel %s. Write one and roll it out, or correct spec.source.",
			configsync.QuoteSome(source.Keys), source.Channel)
	}
	for _, layer := range r.content.layers(source) {
		for _, name := range source.Keys {
			key := layer + name
			deleted := slices.Contains(o.export.Status.Sources, key) && !slices.Contains(r.content.sources, key)
			if deleted && !o.mayShrink(r) {
				return configsync.Reasonf(v1.ReasonSourceEmpty, "Key %q was deleted. Write it again, if only as a file without fields, "+
					"or remove its name or its layer from spec.source.", key)
			}
		}
	}
	if len(r.content.sources) == 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "None of the keys %s exists under %s. Write one, or correct spec.source.",
			configsync.QuoteSome(source.Keys), configsync.QuoteSome(layersOf(source)))
	}
	if len(r.content.files) == 0 {
		return configsync.Reasonf(v1.ReasonSourceEmpty, "The keys %s have no fields to export. Write some, or correct spec.source.",
			configsync.QuoteSome(r.content.sources))
	}
	return configsync.ConditionReason{}
}

// partitionOverlays lists the overlays that contribute keys, and those that don't.
func (o *observed) partitionOverlays(c content) (filled, empty []string) {
	for i, overlay := range c.layers(&o.export.Spec.Source)[1:] {
		if c.keyCounts[i+1] > 0 {
			filled = append(filled, overlay)
		} else {
			empty = append(empty, overlay)
		}
	}
	return filled, empty
}

// syncedCondition returns the Ready condition for a current object. It lists the overlays that add nothing, and
// the render's warnings.
func (o *observed) syncedCondition(c content) configsync.ConditionReason {
	source := &o.export.Spec.Source
	message := fmt.Sprintf("%s %s is current.", o.target().kind, o.objectName())
	_, empty := o.partitionOverlays(c)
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
