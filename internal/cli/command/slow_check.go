package command

import (
	"context"
	"errors"

	"github.com/conclave-dev/conclave/pkg/client"
)

// maxCheckRounds limits the requests of WhileChecking. Each takes about 5 s.
const maxCheckRounds = 1000

// WhileChecking calls send with a context that --timeout limits. A node may need many requests to check a large change.
// So whenever it reports progress, WhileChecking calls send again with a new timeout, until ctx ends.
//
// A single timeout would also cut off the last attempt, whose outcome would then be unknown.
func (env *Env) WhileChecking(ctx context.Context, send func(context.Context) error) error {
	defer func() { env.restartTimeout = nil }()
	for round := 1; ; round++ {
		attempt, cancel := context.WithTimeout(ctx, env.Timeout)
		env.restartTimeout = cancel
		err := send(attempt)
		cancel()
		failure, isRefusal := errors.AsType[*client.Error](err)
		continues := isRefusal && failure.MadeProgress && failure.Outcome == client.Rejected
		if !continues || ctx.Err() != nil || round == maxCheckRounds {
			return err
		}
		if round == 1 {
			env.Notef("the store is still checking the change; waiting as long as it makes progress")
		}
	}
}
