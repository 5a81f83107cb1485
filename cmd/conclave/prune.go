package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// pruner deletes listed keys, for import --prune and delete --prefix.
type pruner struct {
	*session
	client    *client.Client
	namespace string
	dryRun    bool
	// quiet is set if the user has already seen the keys.
	quiet bool
	// listed holds each key to delete, with the revision that it must still have.
	listed  []client.Condition
	summary deleteSummary
	// firstRevision is that of the command's first write or delete, or 0.
	firstRevision uint64
}

// deleteSummary is the result of delete --prefix.
type deleteSummary struct {
	Deleted int `json:"deleted"`
	// Revision is that of the last transaction, or 0.
	Revision uint64 `json:"revision,omitempty"`
	DryRun   bool   `json:"dryRun,omitempty"`
}

// checkDeletePrefix refuses a prefix that would match sibling keys.
func checkDeletePrefix(prefix string) error {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		return fmt.Errorf("--prefix %q would also delete keys such as %q; use --prefix %q", prefix, prefix+"-old", prefix+"/")
	}
	return nil
}

// list selects the keys under prefix, except those to keep. keep gets a key without the prefix.
func (p *pruner) list(ctx context.Context, prefix string, keep func(key string) bool) error {
	return p.eachEntry(ctx, p.client, p.namespace, client.ListOptions{Prefix: prefix}, func(e *client.Entry) error {
		if !keep(strings.TrimPrefix(e.Key, prefix)) {
			p.listed = append(p.listed, client.Condition{Key: e.Key, Revision: e.Revision})
		}
		return nil
	})
}

// deleteListed deletes the keys in full transactions, and stops at the first failure.
func (p *pruner) deleteListed(ctx context.Context) error {
	limit, err := p.txnLimit(ctx, p.client, len(p.listed))
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(p.listed, limit) {
		revision, err := p.deleteBatch(ctx, batch)
		if err != nil {
			fmt.Fprintf(p.err, "%s: stopped after %d of %d deletes; run it again to go on\n", p.spokenName(), p.summary.Deleted, len(p.listed))
			return err
		}
		if err := p.deleted(batch, revision); err != nil {
			return err
		}
	}
	return nil
}

// deleteBatch sends one transaction. Its conditions hold at most once, so a late copy
// can't delete a newer value. The idempotency key only recovers a lost response.
func (p *pruner) deleteBatch(ctx context.Context, batch []client.Condition) (revision uint64, err error) {
	if p.dryRun {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	txn := client.Txn{Namespace: p.namespace}
	addDeletes(&txn, batch)
	send := func(ctx context.Context) (*client.TxnResult, error) { return p.client.Txn(ctx, txn) }
	var result *client.TxnResult
	if p.summary.Deleted < importKeysMax*txnKeysMax {
		result, err = keyed(ctx, p.session, &txn.IdempotencyKey, send)
	} else {
		result, err = send(ctx)
	}
	if err != nil {
		return 0, nameConflict(ctx, p.client, txn, err)
	}
	return result.Revision, nil
}

// conflictError reports the key whose condition failed. It is a client.ErrChanged.
type conflictError struct{ key string }

func (e *conflictError) Error() string {
	return fmt.Sprintf("another writer changed %q; check the key, then run the command again", e.key)
}

// Unwrap gives the error its exit status.
func (e *conflictError) Unwrap() error { return client.ErrChanged }

// nameConflict finds the key that failed a transaction's conditions. It returns other errors unchanged.
func nameConflict(ctx context.Context, c *client.Client, txn client.Txn, refusal error) error {
	if !errors.Is(refusal, client.ErrChanged) || errors.Is(refusal, client.ErrOutcomeUnknown) {
		return refusal
	}
	for _, want := range txn.If {
		now, err := c.Get(ctx, txn.Namespace, want.Key, client.ReadOptions{})
		if errors.Is(err, client.ErrNotFound) {
			now = &client.Entry{}
		} else if err != nil {
			break
		}
		if now.Revision != want.Revision {
			return &conflictError{want.Key}
		}
	}
	return refusal
}

// addDeletes adds a conditional delete of each listed key.
func addDeletes(txn *client.Txn, listed []client.Condition) {
	txn.If = append(txn.If, listed...)
	for _, c := range listed {
		txn.Then = append(txn.Then, client.Operation{Op: client.OpDelete, Key: c.Key})
	}
}

// deleted counts and prints deleted keys.
func (p *pruner) deleted(batch []client.Condition, revision uint64) error {
	p.summary.Deleted += len(batch)
	p.summary.Revision = revision
	p.firstRevision = cmp.Or(p.firstRevision, revision)
	if p.quiet || p.output != outputText {
		return nil
	}
	_, err := fmt.Fprint(p.out, deleteLines(batch))
	return err
}

func deleteLines(listed []client.Condition) string {
	var lines strings.Builder
	for _, c := range listed {
		lines.WriteString("delete " + c.Key + "\n")
	}
	return lines.String()
}

// tally formats a count such as "3 deleted" or "3 would be deleted".
func tally(count int, verb string, dryRun bool) string {
	if dryRun {
		verb = "would be " + verb
	}
	return fmt.Sprintf("%d %s", count, verb)
}
