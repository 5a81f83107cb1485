package main

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// checkAtomic refuses an import that doesn't fit in one transaction.
func checkAtomic(keys, bytes, limit int) error {
	if keys > limit || bytes > txnValueBytesMax {
		return fmt.Errorf("--atomic: %d keys of %d bytes exceed a transaction's limit of %d keys and %d bytes; import in parts, or without --atomic",
			keys, bytes, limit, txnValueBytesMax)
	}
	return nil
}

// fitsStore is checkAtomic with the limit of the store's feature level.
func (i *importer) fitsStore(ctx context.Context, keys int) error {
	limit, err := i.txnLimit(ctx, i.client, keys)
	if err != nil {
		return err
	}
	if err = checkAtomic(keys, i.source.Bytes, limit); err != nil && keys <= largeTxnKeysMax {
		err = fmt.Errorf("%w; feature level 4 allows %d keys", err, largeTxnKeysMax)
	}
	if len(i.source.Items) > limit {
		i.connected = false // a source that is too large is a usage error at every level
	}
	return err
}

// writeAtomically writes and prunes all keys as one revision. It fails if another writer changes
// any of them after the comparison, even a key that needs no write.
func (i *importer) writeAtomically(ctx context.Context, items []exchange.Item) error {
	if err := i.fitsStore(ctx, len(items)+len(i.stale.listed)); err != nil {
		return fmt.Errorf("with the keys to prune, %w", err)
	}
	changes, err := i.compare(ctx, items)
	if err != nil {
		return err
	}
	for _, c := range changes {
		if i.dryRun && !c.same {
			if _, err := i.put(ctx, []change{c}); err != nil {
				return fmt.Errorf("%s: %w", c.origin, err)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, i.timeout)
	defer cancel()
	txn := i.transaction(changes)
	addDeletes(&txn, i.stale.listed)
	revision := uint64(0)
	if len(txn.Then) > 0 && !i.dryRun {
		result, err := keyed(ctx, i.session, &txn.IdempotencyKey, func(ctx context.Context) (*client.TxnResult, error) {
			return i.client.Txn(ctx, txn)
		})
		if err != nil {
			i.summary.Same = len(txn.If) - len(txn.Then)
			return nameConflict(ctx, i.client, txn, err)
		}
		revision = result.Revision
	}
	if err := i.wrote(changes, revision); err != nil {
		return err
	}
	return i.stale.deleted(i.stale.listed, revision)
}
