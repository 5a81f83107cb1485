package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/rollouts"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file is the revert command, which undoes one revision. A key that has changed again since then is a
// conflict, which the node's preview tries to merge. If revision 71 changed the field pool of app.yaml, and
// revision 72 the field url, the merged file has the old pool and the new url.

// namedConflictsMax limits the keys in the error of a revert.
const namedConflictsMax = 10

type revertOptions struct {
	client.RevertOptions
	namespace, revision string
	yes, dryRun         bool
}

// previewConflictError ends a revert whose preview already shows conflicts that don't merge. It names those
// keys.
type previewConflictError struct{ preview *client.RevertPreview }

func (e *previewConflictError) Error() string {
	p := e.preview
	var keys []string
	// unnamed is the N of the final "N more": all conflicts, minus those that merge and those that keys names.
	unnamed := p.Conflicts
	// Changes lists the conflicts first, and may be truncated.
	for _, c := range p.Changes[:min(p.Conflicts, len(p.Changes))] {
		switch {
		case c.Merged != nil:
			unnamed--
		case len(keys) < namedConflictsMax:
			unnamed--
			keys = append(keys, describeConflict(c))
		}
	}
	if unnamed > 0 {
		keys = append(keys, fmt.Sprintf("%d more", unnamed))
	}
	if len(keys) == 0 {
		return fmt.Sprintf("nothing was written: keys changed after revision %d, and it is too large to merge", p.Reverts)
	}
	return fmt.Sprintf("nothing was written: these keys changed after revision %d: %s",
		p.Reverts, strings.Join(keys, ", "))
}

// describeConflict names a key with its current revision and, if the node gave it, the reason why it doesn't
// merge. c.Before is the entry before the revert, and so the current one.
func describeConflict(c client.RevertChange) string {
	switch {
	case c.Before == nil:
		return fmt.Sprintf("%q (deleted)", c.Key)
	case c.Refusal == "":
		return fmt.Sprintf("%q (revision %d)", c.Key, c.Before.Revision)
	}
	return fmt.Sprintf("%q (revision %d: %s)", c.Key, c.Before.Revision, c.Refusal)
}

// Is gives the error the exit status of a failed condition.
func (e *previewConflictError) Is(target error) bool { return target == client.ErrChanged }

const revertAdvice = "Revert the later change first, unless it already undid this one. Find it with: {conclave} log NAMESPACE"

// prunedRevertAdvice is the advice for a pruned revision. It also covers a revision of which the archive has only some
// keys, and which can't be reverted.
const prunedRevertAdvice = `A single key may still have its earlier value. Look with: {conclave} history NAMESPACE KEY
Otherwise only a backup has the earlier values. See: {conclave} backup restore --help`

func revertCommand(env *command.Env) *cobra.Command {
	var opts revertOptions
	cmd := &cobra.Command{
		Use:   "revert NAMESPACE REVISION",
		Short: "Undo one revision, and keep later ones",
		Long: `Undo one revision as a new revision: its keys get back what they had before it. A file
that changed since is merged, so only the revision's fields go back. If one of those has
another value by now, or the merge fails, nothing changes and the exit status is 4. The
command prints a diff on standard error and asks for confirmation, unless you pass --yes.`,
		Example: "  conclave revert pay 71 --reason 'the pool is too small'\n  conclave revert pay 71 --dry-run",
		RunE:    command.RunE(env, runRevert, &opts, &opts.namespace, &opts.revision),
	}
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "skip the diff and the confirmation")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "print the diff without changing anything")
	command.IdempotencyFlag(cmd, &opts.IdempotencyKey)
	command.RevealFlag(env, cmd)
	cmd.MarkFlagsMutuallyExclusive("dry-run", "idempotency-key")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "yes")
	return command.WithHints(cmd, command.Hints{
		command.OnConflict:  revertAdvice,
		client.CodePruned:   prunedRevertAdvice,
		client.CodeTooLarge: "Restore one prefix at a time with: {conclave} rollback NAMESPACE --prefix PREFIX --to REVISION",
	})
}

// runRevert shows the diff and asks, unless --yes is set, and then reverts the revision.
func runRevert(ctx context.Context, env *command.Env, opts *revertOptions) error {
	revision, err := strconv.ParseUint(command.Trim(opts.revision), 10, 64)
	if err != nil || revision == 0 {
		return fmt.Errorf("REVISION %q: expected the number of a revision, as %s log prints it",
			opts.revision, env.ProgramName())
	}
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	var preview *client.RevertPreview
	if !opts.yes {
		preview, err = previewRevert(ctx, env, c, opts, revision)
		if err != nil {
			return err
		}
		if opts.dryRun || preview.Changed == 0 {
			return nil
		}
		if err := env.Ask(fmt.Sprintf("Make these changes to %s?", opts.namespace)); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	var result *client.RevertResult
	switch {
	case opts.yes:
		result, err = revertWithoutPreview(ctx, env, c, opts, revision)
	case preview.Conflicts > 0: // previewRevert has checked that all of them merge.
		result, err = writeMerged(ctx, env, c, preview)
	default:
		result, err = sendRevert(ctx, env, c, opts, revision)
	}
	if err != nil {
		return err
	}
	if result.Changed == 0 {
		env.Notef("revision %d changed no value", revision)
	}
	defer rollouts.NotePendingRollback(ctx, env, c)
	return env.ShowWrite(result, result.Revision)
}

// sendRevert has the node revert the revision. The node refuses if there is any conflict, even a conflict that merges.
func sendRevert(
	ctx context.Context, env *command.Env, c *client.Client, opts *revertOptions, revision uint64,
) (*client.RevertResult, error) {
	send := func(ctx context.Context) (*client.RevertResult, error) {
		return c.Revert(ctx, opts.namespace, revision, opts.RevertOptions)
	}
	return command.WithIdempotencyKey(ctx, env, &opts.IdempotencyKey, send)
}

// revertWithoutPreview tries a plain revert. If the node reports conflicts and all of them merge, it writes the
// merged values instead.
func revertWithoutPreview(
	ctx context.Context, env *command.Env, c *client.Client, opts *revertOptions, revision uint64,
) (*client.RevertResult, error) {
	result, err := sendRevert(ctx, env, c, opts, revision)
	hasConflicts := errors.Is(err, client.ErrChanged) && !errors.Is(err, client.ErrOutcomeUnknown)
	if !hasConflicts {
		return result, err
	}
	preview, _ := c.PreviewRevert(ctx, opts.namespace, revision) // If this fails, the conflict is returned.
	if preview == nil || preview.Conflicts == 0 {
		return nil, err
	}
	if !canMergeConflicts(preview) {
		return nil, &rejectedRevertError{preview: preview, cause: err}
	}
	return writeMerged(ctx, env, c, preview)
}

// rejectedRevertError wraps the node's rejection of a revert that --yes sent without a preview. It adds the
// first key that can't be merged, and the reason.
type rejectedRevertError struct {
	preview *client.RevertPreview
	cause   error
}

func (e *rejectedRevertError) Error() string {
	for _, c := range e.preview.Changes {
		if c.Refusal != "" {
			return fmt.Sprintf("%v; %q doesn't merge: %s", e.cause, c.Key, c.Refusal)
		}
	}
	return e.cause.Error()
}

func (e *rejectedRevertError) Unwrap() error { return e.cause }

// canMergeConflicts reports whether a preview lists every key, and has a merged value for each conflict.
func canMergeConflicts(p *client.RevertPreview) bool {
	listsEveryKey := len(p.Changes) == p.Changed
	isUnmerged := func(c client.RevertChange) bool { return c.Conflict && c.Merged == nil }
	return listsEveryKey && !slices.ContainsFunc(p.Changes, isUnmerged)
}

// writeMerged writes a preview's keys in one transaction, unless one of them has changed again.
//
// A node has merged the files for the preview, and writeMerged writes the results as ordinary values. The merge isn't
// part of the replicated revert, because every member would then parse the files while it applies the Raft log. Members
// with different versions of the parser could store different values.
func writeMerged(
	ctx context.Context, env *command.Env, c *client.Client, p *client.RevertPreview,
) (*client.RevertResult, error) {
	txn := client.Txn{Namespace: p.Namespace}
	for _, change := range p.Changes {
		txn.If = append(txn.If, unchangedSincePreview(change))
		txn.Then = append(txn.Then, revertOperation(change))
	}
	if env.Cmd.Flag("reason").Value.String() == "" {
		ctx = client.WithReason(ctx, fmt.Sprint("revert of revision ", p.Reverts))
	}
	result, err := command.WithIdempotencyKey(ctx, env, &txn.IdempotencyKey,
		func(ctx context.Context) (*client.TxnResult, error) { return c.Txn(ctx, txn) })
	if err != nil {
		return nil, err
	}
	env.Notef("the revert kept the later changes of %d of its %d keys", p.Conflicts, p.Changed)
	return &client.RevertResult{Reverted: p.Reverts, Revision: result.Revision, Changed: p.Changed}, nil
}

// unchangedSincePreview returns the condition that a key is still as the preview found it.
func unchangedSincePreview(change client.RevertChange) client.Condition {
	if change.Before == nil {
		return client.Condition{Key: change.Key, Exists: new(false)}
	}
	return client.Condition{Key: change.Key, Revision: change.Before.Revision}
}

// revertOperation returns the write of a key's merged value, or else of the value to restore (After).
func revertOperation(change client.RevertChange) client.Operation {
	next := cmp.Or(change.Merged, change.After)
	if next == nil { // The reverted revision created the key.
		return client.Operation{Op: client.OpDelete, Key: change.Key}
	}
	return client.Operation{Op: client.OpPut, Key: change.Key, Value: next.Value, Type: next.Type}
}

// previewRevert prints a revert's diff, and returns its preview.
func previewRevert(
	ctx context.Context, env *command.Env, c *client.Client, opts *revertOptions, revision uint64,
) (*client.RevertPreview, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	p, err := c.PreviewRevert(ctx, opts.namespace, revision)
	switch {
	case err != nil:
		return nil, err
	case p.Conflicts > 0 && !canMergeConflicts(p):
		env.Advise = func(error) string { return revertAdvice }
		return nil, &previewConflictError{p}
	case opts.dryRun && env.Output != command.OutputText:
		return p, env.Encode(p)
	case p.Changed == 0:
		env.Notef("revision %d changed no value", revision)
	}
	to := env.Stderr
	if opts.dryRun {
		to = env.Stdout
	}
	out := command.NewDiffPrinter(env, to)
	for _, change := range p.Changes {
		if err := out.Print(&client.Difference{
			Key:    change.Key,
			Before: change.Before,
			After:  cmp.Or(change.Merged, change.After),
		}); err != nil {
			return nil, err
		}
	}
	err = out.Flush()
	if len(p.Changes) < p.Changed {
		env.Warnf("the diff shows %d of %d keys; see all with: %s diff %s --from %d --to %d",
			len(p.Changes), p.Changed, env.ProgramName(), opts.namespace, revision-1, revision)
	}
	return p, err
}
