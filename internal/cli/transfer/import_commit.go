package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/schemacheck"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file protects an import from other writers. If two imports change different files of one folder, each must
// notice the other, or the folder ends up as neither source. So a transaction also has a condition on each key that
// it leaves unchanged. verify covers what no condition can.

// commitAttemptsMax limits how often a transaction is sent while another writer makes the same changes.
const commitAttemptsMax = 10

// commit applies changes and deletes in one request, and records them as finished. If another writer has made some of
// the same changes meanwhile, it leaves those out, and sends the rest again.
func (i *importer) commit(ctx context.Context, changes []change, deletes []client.Condition) error {
	for attempt := 1; ; attempt++ {
		err := i.send(ctx, changes, deletes)
		lostRace := errors.Is(err, client.ErrChanged) && command.IsPermanentRejection(err)
		if !lostRace || attempt == commitAttemptsMax {
			return err
		}
		changes, deletes, err = i.dropEqualWrites(ctx, changes, deletes)
		if err != nil {
			return err
		}
		i.sawEqualWrites = true
	}
}

// send makes one attempt of commit.
func (i *importer) send(ctx context.Context, changes []change, deletes []client.Condition) (err error) {
	writes := neededWrites(changes)
	sent := changes
	if i.opts.dryRun || !fitsTransaction(changes, deletes) {
		sent = writes
	}
	var revision uint64
	switch {
	case len(deletes) > 0:
		revision, err = i.sendWithDeletes(ctx, sent, deletes)
	case len(writes) > 0:
		revision, err = i.writeAndConfirm(ctx, sent)
	}
	switch {
	case err == nil:
		if revision != 0 && !i.opts.dryRun {
			i.revisions++
		}
		return errors.Join(i.recordFinished(changes, revision), i.pruner.Record(deletes, revision))
	case len(deletes) > 0:
		return err
	case len(writes) == 1:
		return fmt.Errorf("%s: %w", writes[0].origin, err)
	case command.IsPermanentRejection(err):
		return err
	}
	return fmt.Errorf("batch of %d keys from %s: %w", len(writes), writes[0].origin, err)
}

// dropEqualWrites reads the keys again, and returns the changes and deletes that remain. It fails if another writer
// has given a key a value other than the import's.
func (i *importer) dropEqualWrites(
	ctx context.Context, changes []change, deletes []client.Condition,
) (_ []change, remaining []client.Condition, err error) {
	changes = slices.Clone(changes)
	keys := keysOf(changes)
	for _, d := range deletes {
		keys = append(keys, d.Key)
	}
	var conflicts []string
	err = i.readKeys(ctx, keys, client.ReadOptions{}, func(n int, current *client.Entry) {
		var revision uint64 // A missing key has revision 0.
		if current != nil {
			revision = current.Revision
		}
		isDelete := n >= len(changes)
		switch {
		case isDelete && current == nil:
		case isDelete && revision == deletes[n-len(changes)].Revision:
			remaining = append(remaining, deletes[n-len(changes)])
		case !isDelete && changes[n].isStoredIn(current):
			changes[n].unchanged = true
			changes[n].options.IfAbsent, changes[n].options.IfRevision = false, revision
		case isDelete || revision != changes[n].options.IfRevision:
			conflicts = append(conflicts, keys[n])
		}
	})
	if err == nil && len(conflicts) > 0 {
		err = &command.ConflictError{Key: conflicts[0]}
	}
	return changes, remaining, err
}

// verify fails if the keys differed from the source when the import ended. No condition notices a key that is created
// under a pruned prefix. isGuarded says that one transaction had a condition on every key of the source.
func (i *importer) verify(ctx context.Context, changes []change, isGuarded bool) (err error) {
	if i.summary.Revision == 0 {
		return nil
	}
	at := client.ReadOptions{Revision: i.summary.Revision}
	if i.sawEqualWrites { // The other writer may have made the last of the changes.
		at.Revision = 0
	}
	// If no revision of another writer is between the import's own, the keys that it wrote still have its values.
	if !i.sawEqualWrites && i.summary.Revision-i.pruner.FirstRevision+1 == i.revisions {
		changes = slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return !c.unchanged })
	}
	var differing []string
	if !isGuarded {
		err = i.readKeys(ctx, keysOf(changes), at, func(n int, current *client.Entry) {
			if !changes[n].isStoredIn(current) {
				differing = append(differing, changes[n].key)
			}
		})
	}
	if i.opts.prune && err == nil {
		listing := client.ListOptions{ReadOptions: at, Prefix: i.opts.prefix}
		err = i.env.EachEntry(ctx, i.client, i.opts.namespace, listing, func(e *client.Entry) error {
			if !i.source.Has(strings.TrimPrefix(e.Key, i.opts.prefix)) {
				differing = append(differing, e.Key)
			}
			return nil
		})
	}
	switch {
	case len(differing) > 0:
		return fmt.Errorf("the import was written, but the keys differ from its source: %w",
			&command.ConflictError{Key: differing[0]})
	case err != nil && !errors.Is(err, client.CodePruned): // A very short history can't show the revision.
		return fmt.Errorf("the import was written, but the check for other writers failed; run it again: %w", err)
	}
	return nil
}

func (i *importer) readKeys(
	ctx context.Context, keys []string, at client.ReadOptions, found func(int, *client.Entry),
) error {
	return schemacheck.ReadKeys(ctx, i.env, i.client, i.opts.namespace, keys, at, found)
}

func keysOf(changes []change) []string {
	keys := make([]string, len(changes))
	for n, c := range changes {
		keys[n] = c.key
	}
	return keys
}
