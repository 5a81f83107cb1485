package rendercache

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Without a channel, only the render knows which layers a reader merges, and in which format. So a render of the live
// keys applies the rule schema to the writes that couldn't be checked. It fails if a value has a violation that it
// lacked before one of its last changes since the schema was attached.
//
// The verdict depends only on replicated state, so members agree. Wherever history ends, the render succeeds, so
// pruning, a purge or a restore never stops a reader. A comparison with only the schema's revision would stop working
// once that revision is pruned. A comparison with the oldest readable revision could begin to fail without any write.

const (
	// maxComparedChanges and maxComparedBytes limit the earlier versions of one value that a render validates.
	maxComparedChanges = 20
	maxComparedBytes   = 4 << 20
)

// historyExtent changes whenever a namespace loses history, after which a failed render may succeed.
type historyExtent struct {
	floor        uint64
	archiveBytes int64
}

func historyExtentOf(view *config.View, namespace string) historyExtent {
	return historyExtent{view.Floor(namespace), view.ArchiveBytesOf(namespace)}
}

// recordViolatingKeys returns a Workspace.OnViolations that adds the keys whose violations may fail a render.
func recordViolatingKeys(keys map[string]bool) func(string, any, []document.Violation) {
	return func(key string, value any, violations []document.Violation) {
		counts := func(v document.Violation) bool { return !layered.IsAtPlaceholder(value, v) }
		if slices.ContainsFunc(violations, counts) {
			keys[key] = true
		}
	}
}

// refuseNewViolations returns a *document.RenderError for the first of some keys whose rendered value has a new
// violation. It skips a release, which the start of its rollout has checked. It also skips a past revision and an
// explanation, because users need those to find the violation's cause.
func (doc *Document) refuseNewViolations(w *document.Workspace, view *config.View, keys map[string]bool) error {
	if len(keys) == 0 || doc.key.Release != 0 || doc.key.At != 0 || doc.key.Explain {
		return nil
	}
	// A source that is created and deleted again leaves sourceRevisions as they are, but may change the verdict.
	doc.checking.Lock()
	doc.sourceRevisions = nil
	doc.checking.Unlock()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if err := doc.newValueHistory(w, view, key).refuseNewViolation(); err != nil {
			doc.refusedWith.Store(new(historyExtentOf(view, doc.key.Namespace)))
			return err
		}
	}
	return nil
}

// valueHistory renders the versions of one value of a document, with the document's options.
type valueHistory struct {
	doc       *Document
	workspace *document.Workspace
	view      *config.View
	// key is the source whose schemas apply, and schemaRevision attached the newest of them.
	key            string
	schemaRevision uint64
	// sourceKeys is ordered by layer, and each layer has the same number of them. They needn't exist.
	sourceKeys []string
	// renderedBytes is the size of all sources that were rendered.
	renderedBytes int
}

func (doc *Document) newValueHistory(w *document.Workspace, view *config.View, key string) *valueHistory {
	h := &valueHistory{doc: doc, workspace: w, view: view, key: key, sourceKeys: doc.sourceKeys}
	for _, schema := range view.Schemas(doc.key.Namespace) {
		if strings.HasPrefix(key, schema.Prefix) {
			h.schemaRevision = max(h.schemaRevision, schema.Revision)
		}
	}
	folders := doc.key.Folders()
	// A prefix may also end within a name, as "app-" does. Its keys then have no known sources, and only get a warning.
	if at := (layered.Stack{Layers: folders}).LayerIndex(key); h.sourceKeys == nil && at >= 0 {
		h.sourceKeys = layered.Stack{Layers: folders}.DocumentOf(key).Candidates
	}
	return h
}

// refuseNewViolation compares the value with its earlier versions, the newest first.
func (h *valueHistory) refuseNewViolation() error {
	namespace, at := h.doc.key.Namespace, h.doc.Revision
	var current *renderedValue
	// The states from this revision on were reverted, so they don't count.
	revertedFrom := at
	for range maxComparedChanges {
		changed := h.lastChange(at)
		if changed == nil || changed.ModRevision <= h.schemaRevision || h.renderedBytes > maxComparedBytes {
			return nil
		}
		at = changed.ModRevision - 1
		isForced := strings.HasPrefix(h.view.ReasonAt(changed.ModRevision), remedy.ForcedMark)
		if isForced || h.view.CheckRevisionIn(namespace, at) != nil {
			return nil
		}
		reverted, isKnown := h.revertedBy(changed.ModRevision)
		if !isKnown {
			return nil
		}
		if revertedFrom = min(revertedFrom, reverted); at >= revertedFrom {
			continue
		}
		var err error
		if current == nil {
			if current, err = h.render(h.doc.Revision); current == nil {
				return err
			}
		}
		earlier, err := h.render(at)
		if err != nil {
			return err
		}
		if added := current.addedSince(earlier); added != nil {
			reason := fmt.Sprintf(
				"%s. Revision %d caused that, by changing %q. To accept the value, set the schema again",
				document.DescribeRendered(current.value, *added), changed.ModRevision, changed.Key)
			return &document.RenderError{Keys: []string{h.key}, Reason: reason}
		}
	}
	return nil
}

// lastChange returns the newest entry or tombstone of the sources up to a revision, or nil.
func (h *valueHistory) lastChange(revision uint64) (last *config.Entry) {
	for _, key := range h.sourceKeys {
		versions := h.versions(key, revision, 1)
		if len(versions) > 0 && (last == nil || versions[0].ModRevision >= last.ModRevision) {
			last = versions[0]
		}
	}
	return last
}

// versions returns up to limit entries and tombstones of a key up to a revision, the newest first.
func (h *valueHistory) versions(key string, revision uint64, limit int) (versions []*config.Entry) {
	for entry := range h.view.History(h.doc.key.Namespace, key, revision) {
		if versions = append(versions, entry); len(versions) == limit {
			break
		}
	}
	return versions
}

// revertedBy returns the earlier revision whose write of a source the given revision reverts, or else the given
// revision. So a failed attempt to correct an old violation can be reverted. isKnown is false if history lacks the
// value from before that write.
func (h *valueHistory) revertedBy(revision uint64) (reverted uint64, isKnown bool) {
	reverted = revision
	for _, key := range h.sourceKeys {
		v := h.versions(key, revision, 3)
		switch {
		case len(v) < 2 || v[0].ModRevision != revision || v[0].Deleted():
		case v[1].Version < 2 || v[1].ModRevision <= h.schemaRevision:
		case len(v) < 3:
			return 0, false
		case bytes.Equal(v[0].Value, v[2].Value):
			reverted = min(reverted, v[1].ModRevision)
		}
	}
	return reverted, true
}

// renderedValue is one version of a value. value is nil if it has no violations.
type renderedValue struct {
	value      any
	violations []document.Violation
}

// addedSince returns the first violation that an earlier version lacked, or nil. earlier may be nil.
func (r *renderedValue) addedSince(earlier *renderedValue) *document.Violation {
	if earlier == nil {
		return nil
	}
	for _, v := range layered.AddedViolations(earlier.violations, r.violations) {
		if !layered.IsAtPlaceholder(r.value, v) {
			return &v
		}
	}
	return nil
}

// render validates the value at a revision. It returns nil if the violations are unknown, and an error only for a
// temporary failure.
func (h *valueHistory) render(revision uint64) (*renderedValue, error) {
	layers := make([]document.Layer, len(h.doc.prefixes))
	isAbsent := true
	for i, key := range h.sourceKeys {
		at := i / (len(h.sourceKeys) / len(layers))
		layers[at].Prefix = h.doc.prefixes[at]
		entry, err := h.view.GetAt(h.doc.key.Namespace, key, revision)
		switch {
		case err != nil, entry != nil && document.IsEncrypted(entry.Value):
			return nil, nil
		case entry != nil:
			source := document.Part{Key: key, MediaType: entry.MediaType, Value: entry.Value}
			layers[at].Parts = append(layers[at].Parts, source)
			h.renderedBytes += len(entry.Value)
			isAbsent = false
		}
	}
	rendered := new(renderedValue)
	if isAbsent {
		return rendered, nil
	}
	h.workspace.OnViolations = func(_ string, value any, violations []document.Violation) {
		rendered.value, rendered.violations = value, append(rendered.violations, violations...)
	}
	_, err := h.doc.key.runRenderer(h.workspace, layers)
	// A validation that ran out of steps or memory names no keyword.
	isUnlocated := func(v document.Violation) bool { return v.SchemaPointer == "" }
	switch {
	case errors.Is(err, config.ErrRender), errors.Is(err, config.ErrTooLarge):
		return nil, nil
	case err != nil, slices.ContainsFunc(rendered.violations, isUnlocated):
		return nil, err
	}
	return rendered, nil
}
