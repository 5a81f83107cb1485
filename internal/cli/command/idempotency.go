package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/client"
)

// WithIdempotencyKey runs a write that reads its idempotency key from *key. If *key is empty, it generates a
// key, so that the write can be retried and a delayed duplicate has no effect. If the cluster lacks the capacity
// to store a generated key, the write is repeated without a key.
func WithIdempotencyKey[T any](
	ctx context.Context, env *Env, key *string, write func(context.Context) (T, error),
) (T, error) {
	if *key != "" {
		return write(ctx)
	}
	*key = client.NewIdempotencyKey()
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	// The client would keep retrying a capacity error with the same key. So its retry hook (see Env.open) calls
	// dropKey on such an error, which ends this attempt.
	env.generatedKey, env.dropKey = *key, cancel
	result, err := write(attempt)
	env.dropKey = nil
	if !isKeyCapacityError(err) {
		return result, err
	}
	*key, env.generatedKey = "", ""
	return write(ctx)
}

// isKeyCapacityError reports whether a write was certainly not applied and may succeed without a key.
func isKeyCapacityError(err error) bool {
	return !errors.Is(err, client.ErrOutcomeUnknown) &&
		(errors.Is(err, client.CodeIdempotencyFull) || errors.Is(err, client.CodeMemoryFull))
}

// WithKey wraps a write in WithIdempotencyKey, for Env.Write.
func (env *Env) WithKey(key *string, write func(Conn) (uint64, error)) func(Conn) (uint64, error) {
	return func(w Conn) (uint64, error) {
		return WithIdempotencyKey(w.Ctx, env, key, func(ctx context.Context) (uint64, error) {
			return write(Conn{w.Client, ctx})
		})
	}
}

// unknownOutcomeAdvice says how to resolve a write whose outcome is unknown.
func unknownOutcomeAdvice(env *Env, keyGiven bool) string {
	const read = "Read the key before you write again."
	const repeat = "It may still be applied, even after a newer write. To settle it, repeat the command within ten minutes with"
	switch {
	case keyGiven:
		return repeat + " the same --idempotency-key.\n" + read
	case env.generatedKey != "":
		return fmt.Sprintf("%s --idempotency-key %s%s\n%s", repeat, env.generatedKey, env.RepeatFlags, read)
	}
	return "It had no idempotency key and may still be applied. " + read
}

// IdempotencyKeysMax bounds the idempotency keys of one import. Members keep each in memory
// for ten minutes, and other writers share the namespace's limit.
const IdempotencyKeysMax = 4096
