package rendercache

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A name is unmatched if it is a layer without any key, or a file that no layer has. That is usually a typo, which
// would give prod the values of the base. A document records its unmatched names, and each request says which names it
// requires. So readers with different optional names share one document.

// Names is a set of a Key's layers and files, by their positions. The layers have the lower bits.
type Names uint32

const (
	// firstFileBit follows the bits of the prefix and the overlays.
	firstFileBit = 1 + document.MaxOverlays
	// AllNames has each layer and each file.
	AllNames = ^Names(0)
)

// LayerName returns the set of one layer. The prefix is layer 0.
func LayerName(i int) Names { return 1 << i }

// FileName returns the set of one of Key.Files.
func FileName(i int) Names { return 1 << (firstFileBit + i) }

// Lacks reports whether a request that requires these names gets no document.
func (doc *Document) Lacks(required Names) bool { return doc.Absent || doc.unmatched&required != 0 }

// NotFoundError returns the config.ErrNotFound for a request of which Lacks is true.
func (doc *Document) NotFoundError(required Names) error {
	const remedy = "if it may be absent, mark it as optional with --optional or the header Conclave-Optional"
	if doc.Absent {
		sources := doc.sourceKeys
		if len(sources) > document.MaxFileKeys {
			sources = append(slices.Clone(sources[:document.MaxFileKeys]), "...")
		}
		return fmt.Errorf("%w: no layer has the file (looked for %.1024q); write it, or correct key, prefix and overlay",
			config.ErrNotFound, sources)
	}
	switch first := bits.TrailingZeros32(uint32(doc.unmatched & required)); {
	case first >= firstFileBit:
		file := strings.Split(doc.key.Files, LayerSeparator)[first-firstFileBit]
		return fmt.Errorf("%w: key %q is in no layer; %s, or write the file; %s",
			config.ErrNotFound, file, document.SpellingRemedy("key", file), remedy)
	case first > 0:
		overlay := doc.prefixes[first]
		return fmt.Errorf("%w: overlay %q matches no key; %s, or write a key under it; %s",
			config.ErrNotFound, overlay, document.SpellingRemedy("overlay", overlay), remedy)
	case doc.prefixes[0] == "":
		return fmt.Errorf("%w: namespace %s has no keys; check its spelling, or write a key",
			config.ErrNotFound, doc.key.Namespace)
	}
	return fmt.Errorf("%w: prefix %q matches no key in namespace %s; check both spellings, or write a key under it",
		config.ErrNotFound, doc.prefixes[0], doc.key.Namespace)
}

// unmatchedLayers returns the layers that have no key at a revision. isFilled reports whether the render has already
// found a key in a layer.
//
// The layers that a release records always count as matched. The rollout's start has checked them, and their readers
// can neither correct them nor mark them as optional.
func (doc *Document) unmatchedLayers(view *config.View, revision uint64, isFilled func(layer int) bool) (set Names) {
	for i, prefix := range doc.prefixes {
		mayBeCut := doc.mayCutFolderName(i)
		if isFilled(i) && !mayBeCut {
			continue
		}
		if doc.sourceKeys != nil || mayBeCut {
			prefix = AsFolder(prefix)
			if mayHaveKeys(view, doc.key.Namespace, prefix, revision) {
				continue
			}
		}
		if !isRecordedLayer(view.Pinned(), prefix) {
			set |= LayerName(i)
		}
	}
	return set
}

// mayCutFolderName reports whether a layer is an overlay of a folder, and ends in a letter or digit. Such an overlay
// must be a folder too. Otherwise "prod" would match production/app.yaml as uction/app.yaml, and override nothing.
func (doc *Document) mayCutFolderName(layer int) bool {
	last, _ := utf8.DecodeLastRuneInString(doc.prefixes[layer])
	return strings.HasSuffix(doc.prefixes[0], "/") && (unicode.IsLetter(last) || unicode.IsDigit(last))
}

// mayHaveKeys reports whether a folder has a key, or can't be listed.
func mayHaveKeys(view *config.View, namespace, folder string, revision uint64) bool {
	entries, err := view.References(namespace, folder, revision)
	if err != nil {
		return true // A release may hold a requested file, and only a part of that file's folder.
	}
	for range entries {
		return true
	}
	return false
}

// isRecordedLayer reports whether a prefix is one of a release's layers, or the prefix of a release without layers.
func isRecordedLayer(release *config.Release, prefix string) bool {
	if release == nil {
		return false
	}
	return slices.Contains(release.Layers.List(), prefix) || (release.Layers == "" && release.Prefix == prefix)
}

// unmatchedAmongSources returns the unmatched names of a render of files. revisions is as Document.sourceRevisions.
func (doc *Document) unmatchedAmongSources(view *config.View, revision uint64, revisions []uint64) Names {
	fileCount := len(revisions) / len(doc.prefixes)
	var found Names
	for i, modRevision := range revisions {
		if modRevision != 0 {
			found |= LayerName(i/fileCount) | FileName(i%fileCount)
		}
	}
	allFiles := FileName(fileCount) - FileName(0)
	isFilled := func(layer int) bool { return found&LayerName(layer) != 0 }
	return allFiles&^found | doc.unmatchedLayers(view, revision, isFilled)
}
