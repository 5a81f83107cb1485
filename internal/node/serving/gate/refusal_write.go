package gate

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A write is compared with the stored keys. That is an early check: two racing writes can each pass it, and without a
// channel it guesses the layers. The start of a rollout checks the merged files again.

const (
	// writeMergeBudget limits the time for the merges of a write, because a busy member must not block a large change.
	writeMergeBudget = 2 * time.Second
	// maxFileChecks limits the writes that parse their files at once. A write can't skip that, so it waits neither for
	// renders nor for merges.
	maxFileChecks = 2
	// maxSiblings limits the folders next to a base/ that a write visits.
	maxSiblings = 2000
)

// checkWrite sets the refusal of a write before it is proposed. It leaves that error to the store, which first looks
// for the result of an earlier attempt.
func (c *Call) checkWrite(ctx context.Context, txn *config.Txn) error {
	c.refusal, c.isForced = nil, false
	h, err := c.findWriteHarms(ctx, txn)
	if h != nil {
		c.refusal = c.conclude(h)
	}
	return err
}

// findWriteHarms checks the branch of a transaction that would run. It returns nil if there is nothing to check.
func (c *Call) findWriteHarms(ctx context.Context, txn *config.Txn) (*harmCheck, error) {
	mayHarm := func(o config.Operation) bool { return c.mayHarm(txn.Namespace, o) }
	if !slices.ContainsFunc(txn.Then, mayHarm) && !slices.ContainsFunc(txn.Else, mayHarm) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.WriteTimeout)
	defer cancel()
	// Without the barrier, a member that lags would compare with older files than the writer has seen.
	if err := c.gate.store.Refresh(ctx); err != nil {
		return nil, problem.NotApplied(err)
	}
	w := c.newCheckedWrite(txn.Namespace)
	if w.view.Holds(txn) {
		w.add(txn.Then...)
	} else {
		w.add(txn.Else...)
	}
	h := c.newHarmCheck(w.view, txn.Namespace)
	h.wasBusy = !w.checkFiles(ctx, h) || !w.checkMerges(ctx, h)
	if isRefused := len(h.Harms) > 0 && !c.overrides(h); h.wasBusy && !isRefused && !c.forcesAll() {
		return nil, errNotChecked
	}
	return h, nil
}

// mayHarm reports whether an operation needs a check. Plain values and valid JSON outside of layers need none, so the
// most frequent writes cost no read barrier.
func (c *Call) mayHarm(namespace string, o config.Operation) bool {
	value := document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
	switch {
	case o.Kind == config.OperationGet:
		return false
	case o.Kind == config.OperationPut && (!document.PlainlyParses(value) || c.formMistake(value) != ""):
		return true
	case !strings.Contains(o.Key, "/"):
		return false
	case layered.IsNamedFile(o.Key):
		return true
	case len(c.gate.store.Current().Schemas(namespace)) == 0:
		return false
	}
	// The merge of other values can only break a schema.
	w := c.newCheckedWrite(namespace)
	w.add(o)
	for m := range w.mergesOf(o.Key) {
		if hasSchema(w.view, config.Put{Namespace: namespace, Key: m.After[0].Key}) {
			return true
		}
	}
	return false
}

// formMistake says how the request's body has damaged a file, or returns "".
func (c *Call) formMistake(file document.Part) string {
	if c.request.PutType == "" {
		return ""
	}
	return textfile.FormMistake(file.Key, string(document.FileFormat(file)), c.request.PutType, file.Value)
}

// checkedWrite is a write with the state before it.
type checkedWrite struct {
	call      *Call
	view      *config.View
	namespace string
	// keys lists the written and the deleted keys. values has nil for a deleted key.
	keys   []string
	values map[string]*document.Part
	// declared has the layers of the channels.
	declared []layered.Stack
	// siblings caches the folders in each parent of a base/.
	siblings map[string][]string
}

func (c *Call) newCheckedWrite(namespace string) *checkedWrite {
	w := &checkedWrite{
		call: c, view: c.gate.store.Current(), namespace: namespace,
		values: map[string]*document.Part{}, siblings: map[string][]string{},
	}
	channels := w.view.Channels(namespace)
	w.declared = make([]layered.Stack, 0, len(channels))
	for _, channel := range channels {
		if len(channel.Policy.Layers) > 1 {
			w.declared = append(w.declared, layered.Stack{Layers: channel.Policy.Layers})
		}
	}
	return w
}

func (w *checkedWrite) add(operations ...config.Operation) {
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
}

func (w *checkedWrite) mayRead(key string) bool {
	return w.call.May(access.Need{Right: access.Read, Namespace: w.namespace, Name: key})
}

// stored returns a key's value before the write, or nil.
func (w *checkedWrite) stored(key string) *document.Part {
	if entry := w.view.Get(w.namespace, key); entry != nil {
		return new(partOf(entry))
	}
	return nil
}

// checkFiles checks each written value alone. It returns false if a later attempt could check more.
func (w *checkedWrite) checkFiles(ctx context.Context, h *harmCheck) bool {
	if w.call.gate.fileChecks.Acquire(ctx, 1) != nil {
		return false
	}
	defer w.call.gate.fileChecks.Release(1)
	for _, key := range w.keys {
		file, stored := w.values[key], w.stored(key)
		switch {
		case ctx.Err() != nil:
			return false
		case file == nil, stored != nil && w.mayRead(key) && layered.IsSamePart(*stored, *file):
		case w.call.formMistake(*file) != "":
			h.Add(layered.Harm{Rule: remedy.RuleForm, Key: key, Text: w.call.formMistake(*file)}, true)
			w.keys = nil // A form is a put of one key, whose merges would only repeat the harm.
		case stored != nil && !w.mayRead(key):
			h.CheckFileOverHidden(*file)
		default:
			h.CheckFile(stored, *file)
		}
	}
	return !errors.Is(h.Err, config.ErrOverloaded)
}

// checkMerges checks the merged files that have a changed source, as far as its limits permit. It returns false if the
// member is too busy for that.
func (w *checkedWrite) checkMerges(ctx context.Context, h *harmCheck) bool {
	timeout := w.call.gate.options.WriteTimeout
	budget, patience := min(writeMergeBudget, timeout/4), timeout/2
	if w.call.forcesAll() {
		patience = budget // The check can only add a mark and warnings.
	}
	waitCtx, stopWaiting := context.WithTimeout(ctx, patience)
	defer stopWaiting()
	first := slices.IndexFunc(w.keys, func(key string) bool { return waitCtx.Err() != nil || w.changesMerge(key) })
	if first < 0 {
		return true
	}
	// With the parsers' slots instead, every render would queue behind all checks that wait.
	if w.call.gate.fieldChecks.Acquire(waitCtx, 1) != nil {
		return false
	}
	defer w.call.gate.fieldChecks.Release(1)
	// The budget starts only now, so that other writers can't use it up.
	ctx, cancel := context.WithTimeout(ctx, budget)
	defer cancel()
	for _, key := range w.keys[first:] {
		if h.isIncomplete = h.isIncomplete || ctx.Err() != nil; h.isIncomplete {
			break
		}
		for m := range w.mergesOf(key) {
			if !h.checkMerge(ctx, m) {
				break
			}
		}
	}
	hadNoTime := ctx.Err() != nil && len(h.isMerged) == 0
	return !hadNoTime && !errors.Is(h.Err, config.ErrOverloaded)
}

// changesMerge reports whether the write changes a merged file that has a key.
func (w *checkedWrite) changesMerge(key string) bool {
	for m := range w.mergesOf(key) {
		if m.IsChanged() {
			return true
		}
	}
	return false
}

// mergesOf yields each merged file that has a key, and several sources after the write.
func (w *checkedWrite) mergesOf(key string) iter.Seq[layered.Merge] {
	return func(yield func(layered.Merge) bool) {
		for _, stack := range append(layered.StacksOf(key, w.declared), w.assumedOverlaysOf(key)...) {
			m := w.mergeOf(stack, key[len(stack.Layers[stack.LayerIndex(key)]):])
			if len(m.After) > 1 && !yield(m) {
				return
			}
		}
	}
}

// assumedOverlaysOf returns the stacks in which a folder that no channel names overrides a key of a base/.
func (w *checkedWrite) assumedOverlaysOf(key string) (stacks []layered.Stack) {
	parent, base := layered.AssumedBaseAround(key)
	if base == "" {
		return nil
	}
	if _, isKnown := w.siblings[parent]; !isKnown {
		w.siblings[parent] = w.view.Folders(w.namespace, parent, maxSiblings)
	}
	for _, folder := range w.siblings[parent] {
		overlay := folder + key[len(base):]
		isDeclared := func(stack layered.Stack) bool { return stack.LayerIndex(overlay) > 0 }
		if folder != base && w.view.Get(w.namespace, overlay) != nil && !slices.ContainsFunc(w.declared, isDeclared) {
			stacks = append(stacks, layered.Stack{Layers: []string{base, folder}, IsAssumed: true})
		}
	}
	return stacks
}

// mergeOf returns the sources of a name. An overlay that the caller may not read counts as absent, so that no
// refusal depends on it: the caller may be the author of the base's schema. A hidden base counts, because the caller
// can't have attached its schema.
func (w *checkedWrite) mergeOf(stack layered.Stack, name string) layered.Merge {
	m := layered.Merge{IsGuess: stack.IsAssumed}
	for i, layer := range stack.Layers {
		key := layer + name
		value, isChanged := w.values[key]
		switch {
		case isChanged, w.mayRead(key):
		case i == 0:
			m.HidesBase = w.view.Get(w.namespace, key) != nil
		default:
			m.IsGuess = true
			continue
		}
		stored := w.stored(key)
		if stored != nil {
			m.Before = append(m.Before, *stored)
		}
		if !isChanged {
			value = stored
		}
		if value != nil {
			m.After = append(m.After, *value)
		}
	}
	return m
}

// findHarms adds the harms of a transaction to its dry run. They are warnings if the request overrides them.
func (c *Call) findHarms(ctx context.Context, txn config.Txn, found *Inspection) error {
	h, err := c.findWriteHarms(ctx, &txn)
	if h == nil {
		return err
	}
	isRefused := c.conclude(h) != nil
	found.Accepted = found.Accepted && !isRefused
	for _, harm := range h.Harms {
		found.Findings = slices.DeleteFunc(found.Findings, func(f config.Finding) bool {
			return harm.Rule == remedy.RuleSyntax && f.Kind == config.FindingSyntax && f.Key == harm.Key
		})
		found.Add(config.Finding{
			Kind: FindingHarm, Rule: harm.Rule, Warning: !isRefused, Key: harm.Key, Line: harm.Line, Column: harm.Column,
			Pointer: harm.Field, Message: harm.Text,
		})
	}
	return nil
}

// writeOldValues is writeValues for a change that goes back. That is never refused, so it warns of the files that it
// breaks or empties, as far as time permits.
func writeOldValues[T any](
	ctx context.Context, c *Call, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	result, err := writeValues(ctx, c, change, method)
	view := c.gate.store.Current()
	revision := view.RevisionAt(result.Revision)
	if err != nil || result.Changes == 0 || revision == nil {
		return result, err
	}
	ctx, cancel := context.WithTimeout(ctx, warningBudget)
	defer cancel()
	if c.gate.EnterParser(ctx) != nil {
		return result, nil
	}
	defer c.gate.LeaveParser()
	warnings := 0
	for change := range revision.Changes() {
		if ctx.Err() != nil || warnings >= maxHarmsInDetail {
			break
		}
		if change.Entry.Deleted() {
			continue
		}
		key, h := change.Entry.Key, c.newHarmCheck(view, change.Namespace)
		var stored *document.Part
		if !c.May(access.Need{Right: access.Read, Namespace: change.Namespace, Name: key}) {
			h.IsSensitive = func(string) bool { return true } // The caller never sent these values.
		} else if old, err := view.GetAt(change.Namespace, key, result.Revision-1); err == nil && old != nil {
			stored = new(partOf(old))
		}
		h.CheckFile(stored, partOf(change.Entry))
		for _, harm := range slices.Concat(h.Harms, h.Advice) {
			warnings++
			c.warn("restored anyway: " + harm.String())
		}
	}
	return result, nil
}
