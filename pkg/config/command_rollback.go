package config

import (
	"context"
	"fmt"
	"iter"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// Rollback restores the keys under a prefix to an earlier revision, as a new revision. It
// puts back changed and deleted keys, deletes newer ones, and keeps history.
//
// It fails with ErrTooLarge if the change exceeds MaxRevisionChanges or MaxRevisionBytes. The search for changed
// keys is limited too. It scans either the store's changes since To, or the prefix's keys, live or in history.
// If both number more than 65,536, the error is also ErrTooLarge.
type Rollback struct {
	Namespace string
	// Prefix may be empty, for the whole namespace.
	Prefix string
	// To is the revision to restore. It must be within history.
	To uint64
	// ToRelease names a release, a stored copy of keys, to restore instead of To. It must cover Prefix.
	ToRelease string
	// From is the revision at which the caller reviewed the diff. It is at least To. If a key
	// under the prefix has changed since, the rollback fails with ErrConflict. 0 skips this
	// check.
	From uint64
	// Reason is kept with the revision: up to MaxReasonBytes of UTF-8 without
	// control characters.
	Reason string
	// Idempotency is as in Put.
	Idempotency string
}

// Encode checks the rollback and returns it as a command. It returns an
// InvalidError when it can never succeed.
func (r *Rollback) Encode() ([]byte, error) { return logcmd.EncodeWithMeta(r.command()) }

func (r *Rollback) command() ([]byte, logcmd.WriteMeta, error) {
	if r.ToRelease != "" {
		return nil, logcmd.WriteMeta{}, input.Invalidf("release",
			"a rollback to a release depends on the state; use Store.Rollback")
	}
	fields := r.fields()
	if err := fields.Check(); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	command, err := logcmd.Encode(logcmd.KindRollback, &fields, len(r.Prefix)+len(r.Reason))
	return command, logcmd.NewWriteMeta(r.Namespace, r.Idempotency, logcmd.KindRollback, &fields), err
}

func (r *Rollback) fields() logcmd.Rollback {
	return logcmd.Rollback{Namespace: r.Namespace, Prefix: r.Prefix, To: r.To, Reason: r.Reason, From: r.From}
}

func (r *Rollback) releaseFields() *logcmd.ReleaseRollback {
	return &logcmd.ReleaseRollback{
		Namespace: r.Namespace, Prefix: r.Prefix, Release: r.ToRelease, Reason: r.Reason, From: r.From,
	}
}

// Check returns an InvalidError if the rollback can never succeed.
func (r *Rollback) Check() error {
	switch {
	case r.ToRelease == "":
		_, err := r.Encode()
		return err
	case r.To != 0:
		return input.Invalidf("release", "roll back to a revision or to a release, not both")
	default:
		return r.releaseFields().Check()
	}
}

// valuesToRestore yields the release's entries under a prefix that differ from the live ones. r may be nil.
func valuesToRestore(r *Release, v *View, prefix string) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		if r == nil {
			return
		}
		// A release's content is a namespace, with the same name as the live one.
		released := mvcc.ReleaseContent(r)
		live := v.namespace(released.Name)
		for key := range mvcc.UnionOfKeys(prefix, "", &released.Entries) {
			e := released.Get(key)
			if model.SameContent(e, live.Get(key)) {
				continue
			}
			if !yield(e) {
				return
			}
		}
	}
}

// rollbackToRelease implements Store.Rollback for a request with ToRelease.
func (s *Store) rollbackToRelease(ctx context.Context, r Rollback) (Result, error) {
	if err := r.Check(); err != nil {
		return Result{}, err
	}
	view, _, err := s.allowedView(ctx)
	if err != nil {
		return Result{}, err
	}
	// This may be the retry of a rollback that succeeded before its release was deleted. Only Apply can return
	// the stored result for its idempotency key, so propose the command even if release is nil.
	fields := r.releaseFields()
	release := mvcc.FindRelease(view.Releases(r.Namespace), r.ToRelease)
	if release != nil {
		// A name can be reused. This ties the command to the release whose values are validated below.
		fields.CreateRevision = release.CreateRevision
	}
	if err := mvcc.CheckReleasePrefix(release, r.Namespace, r.Prefix); err != nil {
		return Result{}, err
	}
	command, meta, err := releaseCommand(logcmd.KindReleaseRollback, r.Idempotency, fields)
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, meta, command, addsData, func(v *View) (uint64, error) {
		return s.validate(ctx, v, r.Namespace, valuesToRestore(release, v, r.Prefix))
	})
	if result.Outcome == OutcomeConflict {
		err = fmt.Errorf("a key has changed since revision %d: %w", r.From, err)
	}
	if err != nil {
		return result, fmt.Errorf("rollback of %s/%s to %s: %w", r.Namespace, r.Prefix, r.target(), err)
	}
	return result, nil
}

// target names the revision or release in errors.
func (r *Rollback) target() string {
	if r.ToRelease != "" {
		return "release " + r.ToRelease
	}
	return fmt.Sprint(r.To)
}
