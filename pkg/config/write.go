package config

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
)

// spaceEffect says whether a write is still accepted when disk or memory is low.
type spaceEffect bool

const (
	addsData spaceEffect = false
	// freesSpace marks deletes and settings changes, which are the way out of a full store,
	// and access changes.
	freesSpace spaceEffect = true
)

// submit runs submitOnce until the access rules stay the same from the decision to Apply.
func (s *Store) submit(
	ctx context.Context, g logcmd.WriteMeta, command []byte, effect spaceEffect, validate func(*View) (uint64, error),
) (Result, error) {
	if logcmd.Table[command[0]].Bulk {
		if !s.bulkWrites.take(ctx) {
			return Result{}, errNoBulkTurn
		}
		defer s.bulkWrites.release()
	}
	for attempt := 1; ; attempt++ {
		level := s.state.View().Settings.FeatureLevel
		result, err := s.submitOnce(ctx, g, command, effect, validate)
		// A member that lagged behind AccessLevel sent no author, so the kept answer may be the caller's own.
		lagged := result.Outcome == OutcomeIdempotencyReused && level < AccessLevel && s.state.View().Settings.FeatureLevel >= AccessLevel
		if result.Outcome != OutcomeAccessRace && !lagged || attempt == accessAttempts || ctx.Err() != nil {
			return result, err
		}
	}
}

// submitOnce takes a write from the access decision to its result:
//
//  1. Authorize it under the rules of the newest view.
//  2. Reserve memory for it.
//  3. Validate its values against the schemas of that view. validate returns the
//     revision of those schemas. It is nil for a write without values.
//  4. Propose it. Apply refuses it if the rules or the schemas have changed.
//
// After a schema race it repeats the steps, and keeps the reserved memory. A schema
// violation is final only after this member has caught up once, because it may lag
// behind a schema change that was acknowledged before the call.
func (s *Store) submitOnce(
	ctx context.Context, g logcmd.WriteMeta, command []byte, effect spaceEffect, validate func(*View) (uint64, error),
) (Result, error) {
	var reserved, answerBytes int64
	defer func() {
		s.memory.done(reserved)
		s.memory.answerDone(g.Namespace, answerBytes)
	}()
	for attempt := 1; ; attempt++ {
		caughtUp := attempt > 1

		// 1. Authorize.
		view, p, err := s.decide(ctx, g.Namespace, command)
		if err != nil {
			return Result{}, err
		}

		// 2. Reserve memory.
		if attempt == 1 && g.Idempotency != "" {
			answerBytes = s.memory.admitAnswer(view, g, command)
			if answerBytes == 0 {
				return s.repeatAnswer(ctx, p, g, command, effect)
			}
		}
		if attempt == 1 && effect == addsData {
			growth := logcmd.MaxGrowth(command) + int64(len(authorityOf(ctx).Reason))
			if err := s.memory.admit(view, growth); err != nil {
				return Result{}, err
			}
			reserved = growth
		}

		// 3. Validate.
		var refusal error
		if validate != nil {
			g.Validated, refusal = validate(view)
		}
		switch {
		case refusal == nil:
		case !errors.Is(refusal, ErrSchema), caughtUp && g.Idempotency == "":
			return Result{}, refusal
		case g.Idempotency == "":
			if err := s.catchUp(ctx); err != nil {
				return Result{}, err
			}
			continue
		default:
			// This may be the retry of a write that passed earlier schemas. Apply then
			// returns its kept result. It refuses any other write with this guard.
			g.Validated = logcmd.NeverValidated
		}

		// 4. Propose. After a race, the local state has the schemas that won it.
		result, err := s.propose(ctx, p, g, command, effect)
		if errors.Is(err, ErrSchemaRace) && refusal != nil && caughtUp {
			return Result{}, refusal
		}
		if !errors.Is(err, ErrSchemaRace) || attempt >= validationAttempts || ctx.Err() != nil {
			return result, err
		}
	}
}

// repeatAnswer handles a keyed write when no new answer can be kept. A retry gets
// its first answer. Apply refuses any other write with this guard.
func (s *Store) repeatAnswer(
	ctx context.Context, p logcmd.Permit, g logcmd.WriteMeta, command []byte, effect spaceEffect,
) (Result, error) {
	g.Validated = logcmd.NeverValidated
	result, err := s.propose(ctx, p, g, command, effect)
	if errors.Is(err, ErrSchemaRace) {
		return Result{}, s.memory.refuseKey(s.state.View(), g.Namespace)
	}
	return result, err
}

// catchUp passes a read barrier before a write is validated. Its error means that
// nothing was proposed.
func (s *Store) catchUp(ctx context.Context) error {
	err := s.barrier(ctx)
	if errors.Is(err, ErrNotCaughtUp) {
		return errTooLongToValidate
	}
	return err
}

// notApplied are the errors of a Replicator that mean: certainly not applied.
var notApplied = []error{ErrNoLeader, ErrOverloaded, ErrStopping, ErrTooLarge, ErrDiskFull, ErrMemoryFull, ErrParked}

func (s *Store) propose(
	ctx context.Context, p logcmd.Permit, g logcmd.WriteMeta, command []byte, effect spaceEffect,
) (Result, error) {
	if err := s.state.Fault(); err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrParked, err)
	}
	command, err := g.Wrap(command)
	if err == nil {
		command, err = Because(authorityOf(ctx).Reason, command)
	}
	if err == nil {
		command, err = p.Wrap(command)
	}
	if err == nil {
		command, err = logcmd.Compress(command, s.state.View().Settings.FeatureLevel)
	}
	if err != nil {
		return Result{}, err
	}
	result, err := s.replicator.Propose(ctx, command, effect == freesSpace)
	if err == nil && result.Outcome == OutcomeUnknownCommand {
		// It is in the log, and others may know what this member doesn't.
		return Result{}, fmt.Errorf("%w: %v", ErrOutcomeUnknown, result.Err()) //nolint:errorlint // ErrParked would say that it wasn't applied
	}
	if err == nil {
		return result, result.Err()
	}
	for _, certain := range notApplied {
		if errors.Is(err, certain) {
			return Result{}, err
		}
	}
	if !errors.Is(err, ErrOutcomeUnknown) {
		// Whatever else went wrong, it proves nothing about the command, and
		// must not be taken for an error that does.
		err = fmt.Errorf("%w: %v", ErrOutcomeUnknown, err) //nolint:errorlint // see above
	}
	return Result{}, err
}
