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
	key, origin string
	value       []byte
	options     client.PutOptions
	// same is set if the key needs no write.
	same bool
}

// made reports whether an entry, which may be nil, has the change's value and type.
func (c change) made(entry *client.Entry) bool {
	return entry != nil && bytes.Equal(entry.Value, c.value) && entry.Type == c.options.Type
}

func (c change) condition() client.Condition {
	if c.options.IfAbsent {
		return client.Condition{Key: c.key, Exists: new(false)}
	}
	return client.Condition{Key: c.key, Revision: c.options.IfRevision}
}

// transaction has the condition of every change, and a put for each that differs.
func (i *importer) transaction(changes []change) client.Txn {
	txn := client.Txn{Namespace: i.namespace}
	for _, c := range changes {
		txn.If = append(txn.If, c.condition())
		if !c.same {
			txn.Then = append(txn.Then, client.Operation{Op: client.OpPut, Key: c.key, Value: c.value, Type: c.options.Type})
		}
	}
	return txn
}

// compare returns a change for each item, and warns about its value. If a read fails,
// it also returns the changes before that key.
func (i *importer) compare(ctx context.Context, items []exchange.Item) (changes []change, refusal error) {
	changes = make([]change, len(items))
	for n, one := range items {
		changes[n] = change{key: i.prefix + one.Key, origin: one.Origin, value: one.Value, options: client.PutOptions{DryRun: i.dryRun}}
	}
	read := 0
	err := i.read(ctx, changes, func(c *change, now *client.Entry) {
		one := items[read]
		read++
		if now == nil {
			c.options.IfAbsent, c.options.Type = true, cmp.Or(one.Type, exchange.GuessType(c.key, one.Value))
		} else {
			c.options.IfRevision, c.options.Type = now.Revision, cmp.Or(one.Type, now.Type)
			i.warnOfMediaType(one, now)
		}
		c.same = c.made(now)
		refusal = cmp.Or(refusal, i.checkItem(one, c.options.Type))
		if i.strict {
			refusal = cmp.Or(refusal, i.RefuseEmptying(now, document.Part{Key: c.key, MediaType: c.options.Type, Value: c.value}))
		}
	})
	if err != nil {
		return changes[:read], fmt.Errorf("%s: %w", items[read].Origin, err)
	}
	return changes, refusal
}

// read calls found with each key's entry in order, or with nil for an absent key.
// It names every key, because a listing would need the right to read the whole prefix.
func (i *importer) read(ctx context.Context, changes []change, found func(*change, *client.Entry)) error {
	for part := range slices.Chunk(changes, command.ReadKeysMax) {
		if len(part) > singleKeysMax {
			err := i.readBatch(ctx, part, found)
			if err == nil {
				continue
			}
			// Single reads fit any reply limit, and find the key that was refused.
			if !command.FinalRefusal(err) && !errors.Is(err, client.CodeOverloaded) {
				return err
			}
		}
		for n := range part {
			ctx, cancel := context.WithTimeout(ctx, i.Timeout)
			now, err := i.client.Get(ctx, i.namespace, part[n].key, client.ReadOptions{})
			cancel()
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			found(&part[n], now)
		}
	}
	return nil
}

func (i *importer) readBatch(ctx context.Context, changes []change, found func(*change, *client.Entry)) error {
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	items := make([]client.BatchItem, len(changes))
	for n, c := range changes {
		items[n] = client.BatchItem{Namespace: i.namespace, Key: c.key}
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
