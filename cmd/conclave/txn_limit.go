package main

import (
	"context"
	"errors"

	"github.com/conclave-dev/conclave/pkg/client"
)

// The limits of a transaction. Nodes also count some overhead per key.
const (
	txnKeysMax       = 128  // at every feature level
	largeTxnKeysMax  = 1000 // from feature level 4
	txnValueBytesMax = 4 << 20
)

// txnLimit returns how many keys a transaction may have. It asks the cluster only if
// that matters for the given number. A caller who may not ask gets the lower limit.
func (s *session) txnLimit(ctx context.Context, c *client.Client, keys int) (int, error) {
	if keys <= txnKeysMax {
		return txnKeysMax, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	switch cluster, err := c.Cluster(ctx); {
	case err == nil:
		return cluster.TxnLimit(), nil
	case finalRefusal(err):
		return txnKeysMax, nil
	default:
		return 0, err
	}
}

// finalRefusal reports whether a request had no effect and a retry would fail too.
func finalRefusal(err error) bool {
	var failure *client.Error
	return errors.As(err, &failure) && failure.Status != 0 && !failure.Retryable && !errors.Is(err, client.ErrOutcomeUnknown)
}
