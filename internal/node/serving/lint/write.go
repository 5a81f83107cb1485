package lint

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A write is compared with the stored keys. That is an early check: two racing writes can each pass it, and without a
// channel it guesses the layers. The start of a rollout checks the merged files again.

// writeMergeBudget limits the time for which the merges of a write hold their slot.
const writeMergeBudget = 2 * time.Second

// MayHarm reports whether an operation needs Write. Plain values and valid JSON outside of layers don't, so the most
// frequent writes cost no read barrier.
func (c Check) MayHarm(o config.Operation) bool {
	value := document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
	switch {
	case o.Kind == config.OperationGet:
		return false
	case o.Kind == config.OperationPut && (!document.PlainlyParses(value) || c.formMistake(value) != ""):
		return true
	case layered.IsNamedFile(o.Key):
		isScalar, _ := c.Linter.store.Workspace().IsScalar(value) // Only JSON gets here, which is cheap to parse.
		return isScalar || strings.Contains(o.Key, "/")
	case !strings.Contains(o.Key, "/"), len(c.View.Schemas(c.Namespace)) == 0:
		return false
	}
	// The merge of other values can only break a schema.
	for m := range c.newWrite(o).mergesOf(o.Key) {
		if len(c.schemaKeys(m)) > 0 {
			return true
		}
	}
	return false
}

// formMistake says how the request's body has corrupted a file, or returns "".
func (c Check) formMistake(file document.Part) string {
	if c.PutType == "" {
		return ""
	}
	sentType := c.PutType
	if textfile.IsCurl(c.PutUserAgent) && c.replacesLines(c.View.Get(c.Namespace, file.Key), file) {
		sentType = textfile.FormType // The stored lines are as strong a sign of curl -d as its default type is.
	}
	return textfile.FormMistake(file.Key, string(document.FileFormat(file)), sentType, c.PutUserAgent, file.Value)
}

// Write finds the harms of the branch of a transaction that would run. isForced shortens the wait for a slot, because
// the check can then only add a mark and warnings.
func (c Check) Write(ctx context.Context, txn *config.Txn, isForced bool) Report {
	branch := txn.Else
	if c.View.Holds(txn) {
		branch = txn.Then
	}
	w, h := c.newWrite(branch...), c.newHarmSearch()
	w.checkFiles(ctx, h)
	if !h.report().IsIncomplete {
		w.checkMerges(ctx, h, isForced)
	}
	return h.report()
}

// write is a write with the state before it.
type write struct {
	Check
	// keys lists the written and the deleted keys. values has nil for a deleted key.
	keys   []string
	values map[string]*document.Part
	// declared has the layers of the channels.
	declared []layered.Stack
	// siblings caches the folders in each parent of a base/.
	siblings map[string][]string
}

func (c Check) newWrite(operations ...config.Operation) *write {
	w := &write{Check: c, values: map[string]*document.Part{}, siblings: map[string][]string{}}
	channels := c.View.Channels(c.Namespace)
	w.declared = make([]layered.Stack, 0, len(channels))
	for _, channel := range channels {
		if len(channel.Policy.Layers) > 1 {
			w.declared = append(w.declared, layered.Stack{Layers: channel.Policy.Layers})
		}
	}
	for _, o := range operations {
		switch o.Kind {
		case config.OperationPut:
			w.values[o.Key] = &document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
		case config.OperationDelete:
			w.values[o.Key] = nil
		default:
			continue
		}
		w.keys = append(w.keys, o.Key)
	}
	return w
}

// stored returns a key's value before the write, or nil.
func (w *write) stored(key string) *document.Part {
	if entry := w.View.Get(w.Namespace, key); entry != nil {
		return new(partOf(entry))
	}
	return nil
}

// checkFiles checks each written value alone.
func (w *write) checkFiles(ctx context.Context, h *harmSearch) {
	if w.Linter.Files.Enter(ctx, w.Namespace) != nil {
		h.isIncomplete = true
		return
	}
	defer w.Linter.Files.Leave(w.Namespace)
	if len(w.keys) == 1 && w.Linter.Merges.IsIdle() && w.isMergedAsBase(w.keys[0]) {
		h.BaseKey = w.keys[0]
	}
	for _, key := range w.keys {
		file, stored := w.values[key], w.stored(key)
		switch {
		case ctx.Err() != nil:
			h.isIncomplete = true
			return
		case file == nil, stored != nil && w.mayRead(key) && layered.IsSamePart(*stored, *file):
		case w.formMistake(*file) != "":
			h.Add(layered.Harm{Rule: remedy.RuleForm, Key: key, Text: w.formMistake(*file)}, true)
			w.keys = nil // A form is a put of one key, whose merges would only repeat the harm.
		case stored != nil && !w.mayRead(key):
			h.CheckFileOverHidden(*file)
		default:
			h.CheckFile(stored, *file)
		}
	}
}

// checkMerges checks the merged files that have a changed source.
func (w *write) checkMerges(ctx context.Context, h *harmSearch, isForced bool) {
	timeout := w.Linter.writeTimeout
	budget, patience := min(writeMergeBudget, timeout/4), timeout/2
	if isForced {
		patience = budget
	}
	waitCtx, stopWaiting := context.WithTimeout(ctx, patience)
	defer stopWaiting()
	first := slices.IndexFunc(w.keys, func(key string) bool { return waitCtx.Err() != nil || w.changesMerge(key) })
	mayChangePair, mayRename := w.mayChangePair(), w.mayRename()
	if first < 0 && !mayChangePair && !mayRename {
		return
	}
	if !w.Linter.Merges.IsIdle() {
		h.DropBase() // Only the slots limit memory, so a waiting write must hold no parsed file.
	}
	if w.Linter.Merges.Enter(waitCtx, w.Namespace) != nil {
		h.isIncomplete = true
		return
	}
	defer w.Linter.Merges.Leave(w.Namespace)
	// The budget starts only now, so that other writers can't use it up.
	ctx, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	for _, key := range w.keys[max(first, 0):] {
		for m := range w.mergesOf(key) {
			if !h.checkMerge(ctx, m) {
				return
			}
		}
	}
	if mayChangePair {
		w.checkPairs(ctx, h)
	}
	if mayRename {
		w.checkRenames(ctx, h)
	}
}

// changesMerge reports whether a rule applies to a merged file that has a key.
func (w *write) changesMerge(key string) bool {
	for m := range w.mergesOf(key) {
		if w.mayHaveHarm(m) {
			return true
		}
	}
	return false
}

// isMergedAsBase reports whether a key is the first source of the first merge that checkMerges will check for it.
func (w *write) isMergedAsBase(key string) bool {
	if file := w.values[key]; file == nil || !layered.IsNamedFile(key) || document.PlainlyParses(*file) {
		return false // CheckFile would keep no tree, so save the walk.
	}
	for m := range w.mergesOf(key) {
		if w.mayHaveHarm(m) {
			return len(m.After) > 1 && m.After[0].Key == key
		}
	}
	return false
}

// Restored returns the warnings of a revision that goes back to old values. That is never refused, so they name the
// files that it has broken or emptied, as far as time permits.
func (c Check) Restored(ctx context.Context, revisionNumber uint64) (warnings []Warning) {
	ctx, cancel := context.WithTimeout(ctx, warningBudget)
	defer cancel()
	revision := c.View.RevisionAt(revisionNumber)
	if revision == nil || c.Linter.Files.Enter(ctx, c.Namespace) != nil {
		return nil
	}
	defer c.Linter.Files.Leave(c.Namespace)
	for change := range revision.Changes() {
		if ctx.Err() != nil || len(warnings) >= MaxHarmsInText {
			break
		}
		if change.Entry.Deleted() {
			continue
		}
		key, h := change.Entry.Key, c.newHarmSearch()
		var stored *document.Part
		if !c.mayRead(key) {
			h.IsSensitive = func(string) bool { return true } // The caller never sent these values.
		} else if old, err := c.View.GetAt(c.Namespace, key, revisionNumber-1); err == nil && old != nil {
			stored = new(partOf(old))
		}
		h.CheckFile(stored, partOf(change.Entry))
		for _, harm := range slices.Concat(h.Harms, h.Advice) {
			warnings = append(warnings, Warning{Text: fmt.Sprintf("restored anyway: %.580s", harm)})
		}
	}
	return warnings
}
