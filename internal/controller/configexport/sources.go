package configexport

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// missingSource returns why the content is incomplete, or the zero value. Losing an
// overlay must not start production on the base's values.
func (o *observed) missingSource() configsync.Why {
	source := &o.export.Spec.Source
	if len(source.Keys) > 0 {
		return o.missingFile()
	}
	if o.content.keys[0] == 0 || len(o.content.files) == 0 {
		return configsync.Because(v1.ReasonSourceEmpty, "Prefix %q has no keys to export. Write some, or correct spec.source.", source.Prefix)
	}
	for _, overlay := range o.overlays(false) {
		if slices.Contains(o.export.Status.FilledOverlays, overlay) && !o.mayShrink() {
			return configsync.Because(v1.ReasonSourceEmpty, "Overlay %q was emptied. Restore its keys, or remove it from spec.source.overlays.", overlay)
		}
	}
	return configsync.Why{}
}

// mayShrink reports whether the content may lack a file or an overlay that the export has had.
// That is so for a named release, and for a channel that goes back.
func (o *observed) mayShrink() bool {
	source, status := &o.export.Spec.Source, &o.export.Status
	return source.Release != "" || source.Channel != "" && (o.undone || slices.Contains([]string{status.Digest, status.PreviousDigest}, o.digest(o.content.files)))
}

// missingFile is missingSource for an export with source.keys.
func (o *observed) missingFile() configsync.Why {
	source := &o.export.Spec.Source
	for _, layer := range layersOf(source) {
		for _, name := range source.Keys {
			if key := layer + name; slices.Contains(o.export.Status.Sources, key) && !slices.Contains(o.content.sources, key) && !o.mayShrink() {
				return configsync.Because(v1.ReasonSourceEmpty, "Key %q was deleted. Write it again, if only as a file without fields, "+
					"or remove its name or its layer from spec.source.", key)
			}
		}
	}
	if len(o.content.sources) == 0 {
		return configsync.Because(v1.ReasonSourceEmpty, "None of the keys %s exists under %s. Write one, or correct spec.source.",
			configsync.NameSome(source.Keys), configsync.NameSome(layersOf(source)))
	}
	if len(o.content.files) == 0 {
		return configsync.Because(v1.ReasonSourceEmpty, "The keys %s have no fields to export. Write some, or correct spec.source.",
			configsync.NameSome(o.content.sources))
	}
	return configsync.Why{}
}

// overlays lists the overlays that contribute keys, or those that don't.
func (o *observed) overlays(filled bool) (prefixes []string) {
	for i, overlay := range o.export.Spec.Source.Overlays {
		if (o.content.keys[i+1] > 0) == filled {
			prefixes = append(prefixes, overlay)
		}
	}
	return prefixes
}

// synced describes a current object, with the names that may be misspelled and the render's warnings.
func (o *observed) synced() configsync.Why {
	source := &o.export.Spec.Source
	message := fmt.Sprintf("%s %s is current.", o.target().kind, o.export.Name)
	if empty := o.overlays(false); len(empty) > 0 && len(source.Keys) == 0 {
		message += fmt.Sprintf(" The overlays %s have no keys.", configsync.NameSome(empty))
	} else if len(empty) > 0 {
		message += fmt.Sprintf(" The overlays %s have none of source.keys.", configsync.NameSome(empty))
	}
	absent := slices.DeleteFunc(slices.Clone(source.Keys), func(name string) bool {
		return slices.ContainsFunc(layersOf(source), func(layer string) bool { return slices.Contains(o.content.sources, layer+name) })
	})
	if len(absent) > 0 {
		message += fmt.Sprintf(" No layer has the keys %s.", configsync.NameSome(absent))
	}
	warnings := o.content.warnings
	if len(warnings) > 0 && len(o.sensitive) > 0 {
		warnings = []string{"the render has warnings that may quote sensitive values; conclave render shows them"}
	}
	for _, warning := range warnings {
		message += " Warning: " + warning + "."
	}
	return configsync.Because(v1.ReasonSynced, "%s", message)
}
