package transfer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// change is the write that an item needs, conditional on the key staying as it was read.
type change struct {
	// origin says where the source has the key, for messages.
	key, origin string
	value       []byte
	options     client.PutOptions
	// unchanged is set if the key needs no write.
	unchanged bool
}

// isStoredIn reports whether an entry, which may be nil, has the change's value and type.
func (c change) isStoredIn(entry *client.Entry) bool {
	return entry != nil && bytes.Equal(entry.Value, c.value) && entry.Type == c.options.Type
}

func (c change) condition() client.Condition {
	if c.options.IfAbsent {
		return client.Condition{Key: c.key, Exists: new(false)}
	}
	return client.Condition{Key: c.key, Revision: c.options.IfRevision}
}

// transaction returns a transaction with the condition of every change, and a put for each key that differs.
func (i *importer) transaction(changes []change) client.Txn {
	txn := client.Txn{Namespace: i.opts.namespace}
	for _, c := range changes {
		txn.If = append(txn.If, c.condition())
		if !c.unchanged {
			txn.Then = append(txn.Then, client.Operation{Op: client.OpPut, Key: c.key, Value: c.value, Type: c.options.Type})
		}
	}
	return txn
}

// compare reads the items' keys, returns a change for each item, and warns of mistakes in the values. With
// --strict, such a warning is also an error. If a read fails, compare returns its error together with the
// changes before that key.
func (i *importer) compare(ctx context.Context, items []exchange.Item) (changes []change, strictErr error) {
	changes = make([]change, len(items))
	for n, item := range items {
		changes[n] = change{
			key:     i.opts.prefix + item.Key,
			origin:  item.Origin,
			value:   item.Value,
			options: client.PutOptions{DryRun: i.opts.dryRun},
		}
	}
	readCount := 0
	err := i.read(ctx, changes, func(c *change, current *client.Entry) {
		itemErr := i.compareItem(c, items[readCount], current)
		strictErr = cmp.Or(strictErr, itemErr)
		readCount++
	})
	if err != nil {
		return changes[:readCount], fmt.Errorf("%s: %w", items[readCount].Origin, err)
	}
	return changes, strictErr
}

// compareItem completes an item's change from the key's current entry, which is nil for a new key. It warns of
// mistakes in the value, and returns an error for them only with --strict.
func (i *importer) compareItem(c *change, item exchange.Item, current *client.Entry) error {
	if current == nil {
		c.options.IfAbsent = true
		c.options.Type = cmp.Or(item.Type, exchange.GuessType(c.key, item.Value))
	} else {
		c.options.IfRevision = current.Revision
		c.options.Type = cmp.Or(item.Type, current.Type)
		i.warnOfMediaType(item, current)
	}
	c.unchanged = c.isStoredIn(current)

	syntaxErr := i.checkItem(item, c.options.Type)
	var emptyingErr error
	if i.opts.strict {
		emptyingErr = i.env.RefuseEmptying(current, document.Part{Key: c.key, MediaType: c.options.Type, Value: c.value})
	}
	return cmp.Or(syntaxErr, emptyingErr)
}

// read calls found with each key's entry in order, or with nil for an absent key. It reads the keys by name,
// because a listing would need the read permission on the entire prefix.
func (i *importer) read(ctx context.Context, changes []change, found func(*change, *client.Entry)) error {
	for part := range slices.Chunk(changes, command.ReadKeysMax) {
		if len(part) > singleKeysMax {
			err := i.readBatch(ctx, part, found)
			if err == nil {
				continue
			}
			// The batch may have failed because its reply was too large, or because one key was refused. Single
			// reads avoid the first problem, and name the key in the second.
			if !command.IsPermanentRejection(err) && !errors.Is(err, client.CodeOverloaded) {
				return err
			}
		}
		for n := range part {
			ctx, cancel := context.WithTimeout(ctx, i.env.Timeout)
			current, err := i.client.Get(ctx, i.opts.namespace, part[n].key, client.ReadOptions{})
			cancel()
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			found(&part[n], current)
		}
	}
	return nil
}

func (i *importer) readBatch(ctx context.Context, changes []change, found func(*change, *client.Entry)) error {
	ctx, cancel := context.WithTimeout(ctx, i.env.Timeout)
	defer cancel()
	items := make([]client.BatchItem, len(changes))
	for n, c := range changes {
		items[n] = client.BatchItem{Namespace: i.opts.namespace, Key: c.key}
	}
	batch, err := i.client.Batch(ctx, items, client.ReadOptions{})
	if err != nil {
		return err
	}
	for n, result := range batch.Results {
		found(&changes[n], result.Entry)
	}
	return nil
}
