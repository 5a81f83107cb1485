package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// resendDelay is the delay before a write with an unknown outcome is sent again.
const resendDelay = 100 * time.Millisecond

// writeAndConfirm applies changes as one revision. If a response may have been lost, it reads the keys to
// learn the outcome, and succeeds if they all hold the imported values.
func (i *importer) writeAndConfirm(ctx context.Context, changes []change) (revision uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, i.env.Timeout)
	defer cancel()
	// A write that only creates keys needs an idempotency key to be resent safely. A dry run needs no such key.
	send := i.sendCreates
	if slices.ContainsFunc(changes, change.updatesKey) || i.opts.dryRun {
		send = i.sendUpdates
	}
	revision, responseMayBeLost, err := send(ctx, changes)
	if !responseMayBeLost {
		return revision, err
	}
	// Find the first key that lacks the imported value, and the oldest revision among those that have it.
	differingKey := ""
	oldest := uint64(math.MaxUint64)
	writes := neededWrites(changes)
	readErr := i.readKeys(ctx, keysOf(writes), client.ReadOptions{}, func(n int, current *client.Entry) {
		if writes[n].isStoredIn(current) {
			oldest = min(oldest, current.Revision)
		} else {
			differingKey = cmp.Or(differingKey, writes[n].key)
		}
	})
	switch {
	case readErr == nil && differingKey == "":
		return oldest, nil
	case err == nil && differingKey != "":
		// The write succeeded, but another writer has changed a key since.
		return 0, fmt.Errorf("%q was written at revision %d and has %w", differingKey, revision, client.ErrChanged)
	}
	return revision, err
}

// sendRequest makes one request: a put for one change, or a transaction.
func (i *importer) sendRequest(ctx context.Context, changes []change, idempotencyKey string) (uint64, error) {
	if len(changes) == 1 {
		c := changes[0]
		c.options.IdempotencyKey = idempotencyKey
		return i.client.Put(ctx, i.opts.namespace, c.key, c.value, c.options)
	}
	txn := i.transaction(changes)
	txn.IdempotencyKey = idempotencyKey
	result, err := i.client.Txn(ctx, txn)
	if err != nil {
		return 0, err
	}
	return result.Revision, nil
}

// sendCreates writes keys that don't exist yet. If another client deletes them, their conditions are true again,
// and a resent request would create them twice. So the request is resent only with an idempotency key.
func (i *importer) sendCreates(ctx context.Context, changes []change) (
	revision uint64, responseMayBeLost bool, err error,
) {
	// net/http silently resends a request that has an idempotency key, so count the copies on the wire. More
	// than one means that a response may have been lost.
	var copies atomic.Int32
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaderField: func(name string, _ []string) {
		if strings.EqualFold(name, "Idempotency-Key") { // HTTP/2 reports names in lower case.
			copies.Add(1)
		}
	}})
	var key string
	put := func(ctx context.Context) (uint64, error) { return i.sendRequest(ctx, changes, key) }
	// Members keep each idempotency key in memory, so one import uses a limited number.
	if i.idempotencyKeys < command.IdempotencyKeysMax {
		i.idempotencyKeys++
		revision, err = command.WithIdempotencyKey(ctx, i.env, &key, put)
	} else {
		revision, err = put(ctx)
	}
	responseMayBeLost = copies.Load() > 1 || errors.Is(err, client.ErrOutcomeUnknown)
	return revision, responseMayBeLost, err
}

// sendUpdates writes keys of which at least one exists, or makes a dry run. An existing key's revision condition
// can succeed only once, so the request is safely resent without an idempotency key. responseMayBeLost is set if
// the write may have been applied despite the error.
func (i *importer) sendUpdates(ctx context.Context, changes []change) (
	revision uint64, responseMayBeLost bool, err error,
) {
	var unknownErr error
	for {
		revision, err = i.sendRequest(ctx, changes, "")
		switch {
		case errors.Is(err, client.ErrOutcomeUnknown):
			unknownErr = err
		case err == nil, unknownErr == nil:
			return revision, false, err
		default: // This attempt failed, but an earlier attempt may have been applied.
			return 0, true, fmt.Errorf("%w; then %w", unknownErr, err)
		}
		select {
		case <-time.After(resendDelay):
		case <-ctx.Done():
			return 0, true, err
		}
	}
}

// sendWithDeletes applies changes and deletes as one revision. A dry run sends nothing.
func (i *importer) sendWithDeletes(ctx context.Context, changes []change, deletes []client.Condition) (uint64, error) {
	if i.opts.dryRun {
		return 0, nil
	}
	txn := i.transaction(changes)
	command.AddDeletes(&txn, deletes)
	return i.pruner.Send(ctx, txn)
}
