package cli

import (
	"context"
	"errors"
	"slices"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// keepTypes gives each put without a media type the current type of its key. It adds no
// condition, because that would change which branch runs.
func keepTypes(ctx context.Context, env *command.Env, c *client.Client, txn *client.Txn) error {
	var puts []*client.Operation
	for _, branch := range [][]client.Operation{txn.Then, txn.Else} {
		for n := range branch {
			if branch[n].Op == client.OpPut && branch[n].Type == "" {
				puts = append(puts, &branch[n])
			}
		}
	}
	for part := range slices.Chunk(puts, command.ReadKeysMax) {
		// Skip a read that the access rules would deny, so that it leaves no denial in the audit log.
		var err error = client.CodeForbidden
		if env.MayProbe(ctx, c, access.Need{Right: access.Read, Namespace: txn.Namespace, Name: part[0].Key}) {
			err = copyTypes(ctx, c, txn.Namespace, part)
		}
		switch {
		case errors.Is(err, client.CodeForbidden):
			env.Warnf(`without the right to read the keys, a put can't keep its key's media type; add "type" to each put`)
			return nil
		case command.IsPermanentRejection(err):
			return nil // The transaction will fail the same way, and its error names the operation.
		case err != nil:
			return err
		}
	}
	return nil
}

// copyTypes reads the keys of puts and copies their media types. It halves a batch whose reply is too large.
func copyTypes(ctx context.Context, c *client.Client, namespace string, puts []*client.Operation) error {
	items := make([]client.BatchItem, len(puts))
	for n, put := range puts {
		items[n] = client.BatchItem{Namespace: namespace, Key: put.Key}
	}
	batch, err := c.Batch(ctx, items, client.ReadOptions{})
	if half := len(puts) / 2; half > 0 && errors.Is(err, client.CodeReplyTooLarge) {
		if err := copyTypes(ctx, c, namespace, puts[:half]); err != nil {
			return err
		}
		return copyTypes(ctx, c, namespace, puts[half:])
	}
	if err != nil {
		return err
	}
	for n, result := range batch.Results {
		// Keep the key's type, unless that would label invalid UTF-8 as UTF-8 text.
		if current := result.Entry; current != nil && (current.Type != textType || utf8.Valid(puts[n].Value)) {
			puts[n].Type = current.Type
		}
	}
	return nil
}
