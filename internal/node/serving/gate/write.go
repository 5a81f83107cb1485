package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// StartWrite applies WriteTimeout. Each write method calls it. A handler calls it too if
// it reads before it writes, or retries, so that all steps share one timeout.
func (c *Call) StartWrite(ctx context.Context) (context.Context, context.CancelFunc) {
	c.writing = true
	// Only the first step needs a context with a timer.
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= c.gate.options.WriteTimeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.gate.options.WriteTimeout)
}

// writeContext returns the context for a write, with its timeout, author and access check. The rules may change
// between Admit and the moment at which the write is applied. So the store calls Allow before it proposes the
// write, and again if the rules change before it is applied. extraCheck, unless nil, runs at the same times.
func (c *Call) writeContext(
	ctx context.Context, extraCheck func(*config.View) error,
) (context.Context, context.CancelFunc) {
	return c.StartWrite(config.WithAuthority(ctx, c.authority(extraCheck)))
}

func (c *Call) authority(extraCheck func(*config.View) error) config.Authority {
	author := c.author()
	return config.Authority{
		Author: author,
		Reason: c.request.Reason,
		Allow: func(view *config.View) error {
			if err := c.checkAccess(view); err != nil {
				return err
			}
			if currentAuthor := c.author(); currentAuthor != "" && currentAuthor != author {
				// checkAccess has identified the caller again, for example by a token that this member lacked
				// before. The write would still be recorded under the old author. ErrOverloaded makes the client
				// retry.
				return fmt.Errorf("%w: this member learned of the credential during the write", config.ErrOverloaded)
			}
			if extraCheck != nil {
				return extraCheck(view)
			}
			return nil
		},
	}
}

// author returns the name that history records for the caller's writes, or "" for anonymous. If the operator
// acts for a Kubernetes resource, the author is that resource, such as "configset:pay/db".
func (c *Call) author() string {
	if c.caller.Name == access.Anonymous {
		return ""
	}
	return cmp.Or(c.caller.Resource, c.caller.Name)
}

// write passes a change to a method of the store, with the call's access check and timeout. If keys have
// changed, it adds response headers that warn the writer if the operator will revert them, or if readers get them only
// after a rollout. writeValues also warns of the values.
func write[T any](
	ctx context.Context, c *Call, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	return writeUnlessRefused(ctx, c, verdict{}, change, method)
}

// writeUnlessRefused is write for a change that was checked. It leaves the verdict's error to the store, which first
// looks for the result of an earlier attempt.
func writeUnlessRefused[T any](
	ctx context.Context, c *Call, v verdict, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	authority := c.authority(nil)
	authority.Refusal = v.refusal
	if v.isForced {
		authority.Reason = markForced(authority.Reason, config.MaxReasonBytes)
	}
	ctx, cancel := c.StartWrite(config.WithAuthority(ctx, authority))
	defer cancel()
	result, err := method(ctx, change)
	if err == nil && result.Changes > 0 {
		if c.needsOwnerWarnings() {
			c.warn(c.lint(c.writtenNamespace()).Owner(result.Revision)...)
		}
		c.addPendingHeaders(result.Revision)
	}
	return result, problem.WithResult(result, c.explainQuota(result, err))
}

// needsOwnerWarnings reports whether the cluster has an operator, and the caller is not itself a ConfigSet.
func (c *Call) needsOwnerWarnings() bool {
	authenticator := c.gate.options.Identity
	isConfigSet := strings.HasPrefix(c.caller.Resource, remedy.ConfigSetAuthor)
	return authenticator != nil && authenticator.HasOperator() && !isConfigSet
}

// writeValues calls writeUnlessRefused, and then warns of probable mistakes in the changed values and their fields.
func writeValues[T any](
	ctx context.Context, c *Call, v verdict, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	result, err := writeUnlessRefused(ctx, c, v, change, method)
	if err == nil && result.Changes > 0 {
		check := c.lint(c.writtenNamespace())
		c.warn(check.Values(result.Revision)...)
		c.warnOnce(check.FieldsOfRevision(ctx, result.Revision)...)
	}
	return result, err
}

// writeOldValues is writeValues for a change that goes back. No harm refuses that, so it warns of the files that it
// breaks or empties.
func writeOldValues[T any](
	ctx context.Context, c *Call, v verdict, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	result, err := writeValues(ctx, c, v, change, method)
	if err == nil && result.Changes > 0 {
		c.warnOnce(c.lint(c.writtenNamespace()).Restored(ctx, result.Revision)...)
	}
	return result, err
}

// Put writes a key.
func (c *Call) Put(ctx context.Context, change config.Put) (config.Result, error) {
	report, err := c.lintOperation(ctx, change.Namespace, lint.OperationOf(change), change.If)
	if err != nil {
		return config.Result{}, err
	}
	// Unlike writeValues, a put has its value at hand, so the most frequent write needn't read its revision back.
	result, err := writeUnlessRefused(ctx, c, c.judge(report), change, c.gate.store.Put)
	if err == nil && result.Changes > 0 && c.request.ReplyHeader != nil {
		mediaType := cmp.Or(change.MediaType, config.DefaultMediaType)
		value := document.Part{Key: change.Key, MediaType: mediaType, Value: change.Value}
		check := c.lint(change.Namespace)
		c.warn(check.Value(result.Revision, value)...)
		c.warnOnce(check.FieldsOfPut(ctx, result.Revision-1, change)...)
	}
	return result, err
}

// PutAs writes a put with the media type that ResolveMediaType has returned for it.
//
// The store recognizes a retry only if its media type is the same. The first attempt may have resolved another one,
// because the key has changed since. So if the store refuses the idempotency key, PutAs tries those types. The
// matching one gets the first attempt's result, and writes nothing.
func (c *Call) PutAs(ctx context.Context, put config.Put, prefersKeep bool, resolved string) (config.Result, error) {
	attempt := put
	attempt.MediaType = resolved
	result, err := c.Put(ctx, attempt)
	if !errors.Is(err, config.ErrIdempotencyReused) {
		return result, err
	}
	for _, mediaType := range c.lint(put.Namespace).PossibleTypes(put, prefersKeep) {
		if mediaType == resolved {
			continue
		}
		attempt.MediaType = mediaType
		replayed, replayErr := c.Put(ctx, attempt)
		if !errors.Is(replayErr, config.ErrIdempotencyReused) && !errors.Is(replayErr, config.ErrSchema) {
			return replayed, replayErr
		}
	}
	return result, err
}

// Delete removes a key.
func (c *Call) Delete(ctx context.Context, change config.Delete) (config.Result, error) {
	ctx, cancel := c.StartWrite(ctx)
	defer cancel()
	deletion := config.Operation{Kind: config.OperationDelete, Key: change.Key}
	report, err := c.lintOperation(ctx, change.Namespace, deletion, change.If)
	if err != nil {
		return config.Result{}, err
	}
	return writeValues(ctx, c, c.judge(report), change, c.gate.store.Delete)
}

// Rollback returns a prefix to a revision or release.
func (c *Call) Rollback(ctx context.Context, change config.Rollback) (config.Result, error) {
	ctx, cancel := c.StartWrite(ctx)
	defer cancel()
	v, err := c.checkRollback(ctx, change)
	if err != nil {
		return config.Result{}, err
	}
	return writeOldValues(ctx, c, v, change, c.gate.store.Rollback)
}

// DeleteRelease removes a release.
func (c *Call) DeleteRelease(ctx context.Context, change config.DeleteRelease) (config.Result, error) {
	return write(ctx, c, change, c.gate.store.DeleteRelease)
}

// DetachSchema removes a schema.
func (c *Call) DetachSchema(ctx context.Context, change config.DetachSchema) (config.Result, error) {
	return write(ctx, c, change, c.gate.store.DetachSchema)
}

// PutNamespaceSettings replaces a namespace's settings.
func (c *Call) PutNamespaceSettings(ctx context.Context, change config.PutNamespaceSettings) (config.Result, error) {
	return write(ctx, c, change, c.gate.store.PutNamespaceSettings)
}

// PutSettings replaces the store's settings.
func (c *Call) PutSettings(ctx context.Context, change config.PutSettings) (config.Result, error) {
	return write(ctx, c, change, c.gate.options.PutSettings)
}

// Txn runs a transaction. It also returns each operation's entry.
func (c *Call) Txn(ctx context.Context, txn config.Txn) (result config.Result, entries []*config.Entry, err error) {
	ctx, cancel := c.StartWrite(ctx)
	defer cancel()
	report, err := c.lintTxn(ctx, &txn)
	if err != nil {
		return config.Result{}, nil, err
	}
	run := func(ctx context.Context, txn config.Txn) (result config.Result, err error) {
		result, entries, err = c.gate.store.Txn(ctx, txn)
		return result, err
	}
	result, err = writeValues(ctx, c, c.judge(report), txn, run)
	return result, entries, err
}

// AttachSchema attaches a schema. It validates the stored values, so it counts against the limit on parsers.
func (c *Call) AttachSchema(ctx context.Context, change config.AttachSchema) (config.Result, error) {
	ctx, cancel := c.StartWrite(ctx)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return config.Result{}, err
	}
	defer c.gate.LeaveParser()
	report, err := c.lintSchema(ctx, change)
	if err != nil {
		return config.Result{}, err
	}
	result, err := writeUnlessRefused(ctx, c, c.judge(report), change, c.gate.store.AttachSchema)
	if err == nil {
		c.warn(lint.UnknownKeywords(change)...)
	}
	return result, err
}

// TryAttachSchema returns the result that AttachSchema would have now.
func (c *Call) TryAttachSchema(ctx context.Context, change config.AttachSchema) (config.Result, error) {
	ctx, cancel := c.writeContext(ctx, nil)
	defer cancel()
	if err := c.gate.enterDryRun(ctx, change.Namespace); err != nil {
		return config.Result{}, err
	}
	defer c.gate.dryRuns.Leave(change.Namespace)
	result, err := c.gate.store.TryAttachSchema(ctx, change)
	if err == nil {
		report, lintErr := c.lintSchema(ctx, change)
		err = cmp.Or(lintErr, c.judge(report).refusal)
	}
	if err == nil {
		c.warn(lint.UnknownKeywords(change)...)
	}
	return result, problem.NotApplied(err)
}

// MergePatch returns an entry's value with a patch applied, and writes nothing. ctx limits
// the wait for a parser.
func (c *Call) MergePatch(ctx context.Context, base *config.Entry, patch []byte) ([]byte, error) {
	if err := c.gate.EnterParser(ctx); err != nil {
		return nil, err
	}
	defer c.gate.LeaveParser()
	return c.gate.store.MergePatch(base.Value, base.MediaType, patch)
}

// TryPut is the dry run of Put. It returns the result that Put would have now, and adds a warning header for
// each problem with the value.
func (c *Call) TryPut(ctx context.Context, change config.Put) (config.Result, error) {
	ctx, cancel := c.writeContext(ctx, nil)
	defer cancel()
	result, err := c.gate.store.TryPut(ctx, change)
	if err == nil {
		report, lintErr := c.lintOperation(ctx, change.Namespace, lint.OperationOf(change), change.If)
		err = cmp.Or(lintErr, c.judge(report).refusal)
	}
	c.warnOfFindings(ctx, change, err)
	if err == nil {
		c.warnOnce(c.lint(change.Namespace).FieldsOfPut(ctx, result.Revision, change)...)
	}
	return result, problem.NotApplied(c.explainQuota(result, err))
}

// TryRollback checks a rollback, and returns the view that it would change.
func (c *Call) TryRollback(ctx context.Context, change config.Rollback) (*config.View, config.Standing, error) {
	ctx, cancel := c.writeContext(ctx, nil)
	defer cancel()
	view, meta, _, err := c.gate.store.TryRollback(ctx, change)
	if err == nil {
		v, checkErr := c.checkRollback(ctx, change)
		err = cmp.Or(checkErr, v.refusal)
	}
	if err == nil {
		c.warnOnce(c.lintIn(view, change.Namespace).FieldsOfRollback(ctx, change)...)
	}
	return view, meta, problem.NotApplied(err)
}
