package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// importBatchBytes bounds a batch of several keys. It fits a transaction's body
	// even if JSON escapes every byte.
	importBatchBytes = 512 << 10
	// txnBodyBytesMax is the API's limit for a transaction's body.
	txnBodyBytesMax = 8 << 20
	// operationBytes bounds the JSON around one key's condition and operation.
	operationBytes = 128
	// singleKeysMax is the largest number of keys that are read one by one instead of in a batch.
	singleKeysMax = 8
)

// writeBatches writes the items, and deletes the keys that --prune has listed. So that readers don't see half of
// an import, it takes the first of these ways that fits the limits of a transaction:
//   - One transaction with the writes and the deletes.
//   - One transaction with the writes, and then the deletes.
//   - Several transactions with the writes in order, and then the deletes.
//
// It deletes only if all writes succeed. If a key can't be read, it still writes the keys before it.
func (i *importer) writeBatches(ctx context.Context, items []exchange.Item) error {
	i.progress = command.NewProgress(i.Env, len(items))
	// changes has an element for each key that was read, even for a key that already has its value. writes has
	// only the keys that differ.
	changes, readErr := i.compare(ctx, items)
	writes := neededWrites(changes)
	// i.pruner.Listed has the keys that --prune will delete. limit is the most keys that a transaction may have.
	limit, err := command.TxnLimit(ctx, i.Env, i.client, len(writes)+len(i.pruner.Listed))
	if err == nil && readErr == nil && !i.dryRun && len(writes) > 0 && len(i.pruner.Listed) > 0 &&
		fitsTransaction(writes, i.pruner.Listed, limit) {
		// Try the writes and deletes as one transaction. If it is rejected, the batches below find the key that
		// fails.
		err := i.sendWithDeletes(ctx, i.transaction(writes), changes)
		// Go on only after a rejection that certainly wrote nothing.
		if (!command.IsPermanentRejection(err) && !errors.Is(err, client.ErrChanged)) ||
			errors.Is(err, client.ErrOutcomeUnknown) {
			return err
		}
	}
	writesFitOneTxn := fitsTransaction(writes, nil, limit)
	// The check for collisions is one request, so it too must fit a transaction.
	if err == nil && fitsTransaction(writes, i.pruner.Listed, limit) {
		i.warnOfCollisions(ctx, writes)
	}
	// writeOrBisect counts each finished key in i.summary, so done() is the index of the next change.
	for err == nil && i.summary.done() < len(changes) {
		batch := changes[i.summary.done():]
		if !writesFitOneTxn {
			batch = nextBatch(batch, limit)
		}
		err = i.writeOrBisect(ctx, batch)
	}
	if err = cmp.Or(err, readErr); err != nil {
		i.Notef("stopped at key %d of %d; %s", i.summary.done()+1, len(items), i.stopAdvice(err))
		return err
	}
	return i.pruner.DeleteListed(ctx)
}

// warnOfCollisions warns, in a dry run, of new keys that collide with each other in a render. The dry runs of
// single puts can't detect that. It ignores errors, because those dry runs report them.
func (i *importer) warnOfCollisions(ctx context.Context, writes []change) {
	if !i.dryRun || len(writes) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	txn := i.transaction(writes)
	txn.If = nil
	command.AddDeletes(&txn, i.pruner.Listed)
	if result, err := i.client.Check(ctx, txn); err == nil {
		for _, f := range result.Findings {
			if f.Kind == "render" {
				i.WarnOnce(f.String())
			}
		}
	}
}

// neededWrites returns the changes whose keys differ from the store.
func neededWrites(changes []change) []change {
	return slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.unchanged })
}

// fitsTransaction reports whether writes and deletes are within all limits of one transaction.
func fitsTransaction(writes []change, deletes []client.Condition, limit int) bool {
	if len(writes)+len(deletes) > limit {
		return false
	}
	values, body := 0, 0
	for _, c := range writes {
		values += len(c.value)
		if values > command.TxnValueBytesMax {
			return false
		}
		// Each key counts twice, because its condition repeats it.
		body += operationBytes + 2*encodedBytes([]byte(c.key)) + encodedBytes([]byte(c.options.Type)) + encodedBytes(c.value)
	}
	for _, c := range deletes {
		body += operationBytes + 2*encodedBytes([]byte(c.Key))
	}
	return body <= txnBodyBytesMax
}

// encodedBytes is the size of a value in a request: a JSON string, or base64 if it is binary.
func encodedBytes(value []byte) int {
	if !utf8.Valid(value) {
		// Base64 takes 4 bytes for every 3, and up to 4 more for a padded last group.
		return len(value)*4/3 + 4
	}
	text, _ := json.Marshal(string(value)) // A string always encodes.
	return len(text)
}

// nextBatch returns the first changes whose writes fit one transaction, with at least one write.
func nextBatch(changes []change, limit int) []change {
	writes, bytes := 0, 0
	for n, c := range changes {
		if c.unchanged {
			continue
		}
		bytes += 2*len(c.key) + len(c.options.Type) + len(c.value) // the condition repeats the key
		if writes == limit || (writes > 0 && bytes > importBatchBytes) {
			return changes[:n]
		}
		writes++
	}
	return changes
}

// stopAdvice says what a failed write left behind, and how to continue.
func (i *importer) stopAdvice(err error) string {
	switch {
	case i.dryRun:
		return "this dry run wrote nothing and checked no later key"
	case command.IsPermanentRejection(err) && !errors.Is(err, client.ErrChanged):
		return "earlier writes stay. Fix the cause, check with --dry-run, and import again; --atomic writes all keys or none"
	}
	return "run it again to go on"
}

// writeOrBisect applies changes in one request if it can. If the node rejects a transaction, it calls itself for
// each half. So it writes all keys before the first one that fails, and can name that key.
func (i *importer) writeOrBisect(ctx context.Context, changes []change) error {
	writes := neededWrites(changes)
	if len(writes) == 0 {
		return i.recordFinished(changes, 0)
	}
	// Send the request, except in two cases that are halved until one change is left. A dry run works only for a
	// single put. And if a single write among unchanged keys fails, the keys before it must already count as
	// finished.
	if single := len(changes) == 1; single || (len(writes) > 1 && !i.dryRun) {
		revision, err := i.writeAndConfirm(ctx, writes)
		switch {
		case err == nil:
			return i.recordFinished(changes, revision)
		case single:
			return fmt.Errorf("%s: %w", writes[0].origin, err)
		case !command.IsPermanentRejection(err):
			return fmt.Errorf("batch of %d keys from %s: %w", len(writes), writes[0].origin, err)
		}
	}
	half := len(changes) / 2
	if err := i.writeOrBisect(ctx, changes[:half]); err != nil {
		return err
	}
	return i.writeOrBisect(ctx, changes[half:])
}

// recordFinished counts and prints finished keys. The revision is 0 if none needed a write.
func (i *importer) recordFinished(changes []change, revision uint64) error {
	var lines strings.Builder
	for _, c := range changes {
		switch {
		case c.unchanged:
			i.summary.Same++
		case c.options.IfAbsent:
			i.summary.Created++
			lines.WriteString("create " + c.key + "\n")
		default:
			i.summary.Changed++
			lines.WriteString("change " + c.key + "\n")
		}
	}
	if !i.dryRun {
		i.summary.Revision = max(i.summary.Revision, revision)
		i.pruner.FirstRevision = cmp.Or(i.pruner.FirstRevision, revision)
	}
	if !i.atomic {
		i.progress.Reached(i.summary.done())
	}
	if i.Output != command.OutputText || lines.Len() == 0 {
		return nil
	}
	_, err := fmt.Fprint(i.Stdout, lines.String())
	return err
}
