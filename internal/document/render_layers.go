package document

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// MaxOverlays is the number of layers that may follow the base.
const MaxOverlays = 8

// Layer is the keys under one prefix.
type Layer struct {
	// Prefix is removed from every key.
	Prefix string
	Parts  []Part
}

// cutLayerPrefixes removes the prefixes, and checks the limits for all layers together.
func (w *Workspace) cutLayerPrefixes(layers []Layer) ([][]namedPart, error) {
	if len(layers) > 1+MaxOverlays {
		return nil, invalid("overlay", "there are %d overlays; the limit is %d", len(layers)-1, MaxOverlays)
	}
	named, total := make([][]namedPart, len(layers)), 0
	for i, layer := range layers {
		if err := w.Run(int64(len(layer.Parts))*docmodel.ItemBytes, func() (err error) {
			named[i], err = cutPrefix(layer.Parts, layer.Prefix, &total)
			return err
		}); err != nil {
			return nil, err
		}
		if i > 0 {
			named[i] = slices.DeleteFunc(named[i], isBlankYAML)
		}
	}
	return named, nil
}

// isBlankYAML reports whether a value has only comments and document markers. It
// decodes to null, but commenting out an overlay must not delete the base's value.
func isBlankYAML(part namedPart) bool {
	if !IsYAML(part.MediaType) {
		return false
	}
	text, err := docmodel.LabelOf(part.Part).Text(part.Value)
	if err != nil {
		return false
	}
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if bytes.HasPrefix(line, []byte("---")) || bytes.HasPrefix(line, []byte("...")) {
			line = line[3:]
		}
		line = bytes.TrimLeft(line, " \t")
		if len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return true
}

// renderNested nests each layer and applies the overlays to the base as merge patches.
func (w *Workspace) renderNested(layers [][]namedPart, o RenderOptions, validator *mergeValidator) ([]byte, error) {
	var root any
	var origins []layerCursor
	nodes := 0
	// overlaid maps each name that an overlay or the conversion changes to the key whose schemas must accept it.
	overlaid := map[string]string{}
	for i, parts := range layers {
		if err := w.convertParts(parts); err != nil {
			return nil, err
		}
		nested, converted, err := w.nest(parts, o.Format, &nodes, validator.warnings)
		if err != nil {
			return nil, err
		}
		if o.Explain {
			origins = append(origins, rootCursor(nested, parts))
		}
		if w.Schemas != nil {
			validator.collectOverlaid(layers[:i], nested, overlaid)
			for _, part := range converted {
				// An overlay's own schema describes only that part, so it can't validate the merged value.
				if _, isOverlay := lookUp(root, part.name); !isOverlay {
					overlaid[part.name] = part.Key
				}
			}
		}
		if i == 0 {
			root = nested
		} else if root, err = w.patch(root, nested); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(overlaid)) {
		if value, present := lookUp(root, name); present {
			if err := validator.check(overlaid[name], value); err != nil {
				return nil, err
			}
		}
	}
	if o.Explain {
		return w.explain(treeFields(root, origins))
	}
	return w.encode(root, o.Format)
}

// patch reserves memory in the workspace and calls mergePatch, which may copy each object of change.
func (w *Workspace) patch(target, change any) (merged any, err error) {
	err = w.Run(memoryToCopy(change), func() error {
		merged = mergePatch(target, change)
		return nil
	})
	return merged, err
}

// memoryToCopy estimates the memory for a copy of the objects in a merge patch.
func memoryToCopy(change any) (size int64) {
	object, ok := change.(map[string]any)
	if !ok {
		return 0
	}
	for _, member := range object {
		size += docmodel.ItemBytes + memoryToCopy(member)
	}
	return size + docmodel.ObjectBytes
}

// Coverage lists the layers and files that a render asked for, and the keys that it found.
type Coverage struct {
	Prefix   string
	Overlays []string
	// Files are the requested keys, relative to each layer.
	Files []string
	// Counts has the number of keys found in each layer, the base first.
	Counts []int
	// Sources are the stored keys that matched Files.
	Sources []string
}

// These complete the warnings of Coverage.
const (
	matchesNoKey = "matches no key"
	lacksFiles   = "has none of the requested files"
	inNoLayer    = "is in no layer"
)

// Warnings names each layer and file that adds nothing to the render.
func (c Coverage) Warnings() (lines []string) {
	lack := matchesNoKey
	if len(c.Files) > 0 {
		lack = lacksFiles
	}
	for i, layer := range append([]string{c.Prefix}, c.Overlays...) {
		isEmpty := i < len(c.Counts) && c.Counts[i] == 0
		switch {
		case i == 0 && isEmpty:
			lines = append(lines, fmt.Sprintf("prefix %s %s; check its spelling and the namespace", quoteKey(layer), lack))
		case isEmpty:
			lines = append(lines, fmt.Sprintf("overlay %s %s; %s",
				quoteKey(layer), lack, SpellingRemedy("overlay", layer)))
		case i > 0 && strings.TrimSuffix(layer, "/") == strings.TrimSuffix(c.Prefix, "/"):
			lines = append(lines, fmt.Sprintf("overlay %s is the base itself; name another prefix, or remove it",
				quoteKey(layer)))
		}
	}
	for _, file := range c.Files {
		if !c.found(file) {
			lines = append(lines, fmt.Sprintf("key %s %s; %s", quoteKey(file), inNoLayer, SpellingRemedy("key", file)))
		}
	}
	return lines
}

// found reports whether any layer has a file.
func (c Coverage) found(file string) bool {
	return slices.ContainsFunc(append([]string{c.Prefix}, c.Overlays...), func(layer string) bool {
		return slices.Contains(c.Sources, layer+file) || slices.Contains(c.Sources, layer+"/"+file)
	})
}

// IsAbsenceWarning reports whether a warning is the one that Coverage.Warnings gives for a layer or file that adds
// nothing.
func IsAbsenceWarning(warning, name string) bool {
	kind, rest, _ := strings.Cut(warning, " "+quoteKey(name)+" ")
	if kind == "key" {
		return strings.HasPrefix(rest, inNoLayer)
	}
	isLayer := kind == "prefix" || kind == "overlay"
	return isLayer && (strings.HasPrefix(rest, matchesNoKey) || strings.HasPrefix(rest, lacksFiles))
}

// SpellingRemedy returns the advice for a value of the parameter overlay or key that matches nothing.
func SpellingRemedy(parameter, value string) string {
	if strings.Contains(value, ",") {
		return "a comma doesn't separate names, so repeat " + parameter + " for each"
	}
	return "check its spelling"
}
