package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The member that proposes a change refuses it if it makes worse what readers get, unless the request forces it.
// Package lint finds the harms and the warnings. This file gives it a view and the caller's permissions, and decides.

// HarmError is the error for a harmful change.
type HarmError struct {
	Harms []layered.Harm
	// Digest identifies the harms. A request that has it in Force overrides them.
	Digest string
}

func (e *HarmError) Error() string {
	var texts []string
	for _, harm := range firstHarms(e.Harms) {
		texts = append(texts, harm.String())
	}
	if more := len(e.Harms) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("%d more harms follow", more))
	}
	return strings.Join(texts, ". Also, ")
}

// Unwrap gives the error its kind.
func (e *HarmError) Unwrap() error { return &problem.Error{Kind: problem.Harmful} }

func firstHarms(harms []layered.Harm) []layered.Harm {
	return harms[:min(len(harms), lint.MaxHarmsInText)]
}

var errNotChecked = problem.NotApplied(fmt.Errorf(
	"%w: the member had no time or memory to check the whole change; repeat the request, which continues the check",
	config.ErrOverloaded))

// lintCaller gives package lint a call's permissions, and nothing else.
type lintCaller struct{ call *Call }

func (l lintCaller) MayRead(namespace, key string) bool {
	return l.call.May(access.Need{Right: access.Read, Namespace: namespace, Name: key})
}

func (l lintCaller) MayReadAll(namespace string, prefixes ...string) bool {
	return l.call.mayReadAll(namespace, prefixes...)
}

func (l lintCaller) IsSensitive(namespace, key string) bool {
	return l.call.IsSensitive(namespace, key)
}

// lintIn returns the check of a change to a namespace in a view.
func (c *Call) lintIn(view *config.View, namespace string) lint.Check {
	return lint.Check{
		Linter: c.gate.linter, Caller: lintCaller{c}, Options: c.request.Lint, View: view, Namespace: namespace,
	}
}

// lint is lintIn for the member's current view.
func (c *Call) lint(namespace string) lint.Check { return c.lintIn(c.gate.store.Current(), namespace) }

// writtenNamespace returns the namespace that the call changes. A transaction names it in its body.
func (c *Call) writtenNamespace() string {
	if len(c.needs) > 0 {
		return c.needs[0].Namespace
	}
	return c.request.Namespace
}

func (c *Call) forcesAll() bool { return c.request.Force == "true" }

// refuses reports whether a change has harms that the request doesn't force.
func (c *Call) refuses(report lint.Report) bool {
	return len(report.Harms) > 0 && !c.forcesAll() && c.request.Force != report.Digest
}

// verdict is the decision on a checked change. The zero value accepts it.
type verdict struct {
	refusal error
	// isForced is set if the change passes despite its harms.
	isForced bool
}

// judge accepts or refuses a change, by the report of its check. If it accepts, it adds the report's warnings.
func (c *Call) judge(report lint.Report) verdict {
	if c.refuses(report) {
		return verdict{refusal: problem.NotApplied(&HarmError{Harms: report.Harms, Digest: report.Digest})}
	}
	warn := func(text string) { c.warnOnce(lint.Warning{Text: fmt.Sprintf("%.600s", text)}) }
	if report.IsIncomplete {
		warn("the member was too busy to check the forced change; use conclave check")
	} else if report.ExceedsLimits {
		warn("the change is too large for the member to check all its merged files now; use conclave check")
	}
	if c.request.Changes { // A dry run has its own findings.
		for _, harm := range firstHarms(report.Harms) {
			warn("overridden: " + harm.String())
		}
		for _, advice := range firstHarms(report.Advice) {
			warn(advice.String())
		}
	}
	return verdict{isForced: len(report.Harms) > 0}
}

// warn adds a Conclave-Warning for each warning, and a Conclave-Warning-Code for each new code.
func (c *Call) warn(warnings ...lint.Warning) {
	header := c.request.ReplyHeader
	if header == nil {
		return
	}
	for _, warning := range warnings {
		header.Add("Conclave-Warning", problem.ASCIILine(warning.Text))
		if code := string(warning.Code); code != "" && !slices.Contains(header["Conclave-Warning-Code"], code) {
			header.Add("Conclave-Warning-Code", code)
		}
	}
}

// warnOnce is warn for warnings that another check of the request may have added.
func (c *Call) warnOnce(warnings ...lint.Warning) {
	for _, warning := range warnings {
		if !slices.Contains(c.request.ReplyHeader["Conclave-Warning"], problem.ASCIILine(warning.Text)) {
			c.warn(warning)
		}
	}
}

// markForced returns a reason of at most limit bytes, which says that its change was forced.
func markForced(reason string, limit int) string {
	if strings.HasPrefix(reason, remedy.ForcedMark) {
		return reason
	}
	reason = strings.TrimSpace(remedy.ForcedMark + " " + reason)
	return strings.ToValidUTF8(reason[:min(len(reason), limit)], "")
}

// lintTxn finds the harms of a transaction. It fails if it can't check the whole change, unless the request forces
// any change, or has a harm that refuses it anyway.
func (c *Call) lintTxn(ctx context.Context, txn *config.Txn) (lint.Report, error) {
	mayHarm := c.lint(txn.Namespace).MayHarm
	if !slices.ContainsFunc(txn.Then, mayHarm) && !slices.ContainsFunc(txn.Else, mayHarm) {
		return lint.Report{}, nil
	}
	if _, err := txn.Encode(); errors.Is(err, config.ErrTooLarge) {
		return lint.Report{}, nil // The store refuses it with that error, so no file need be parsed.
	}
	return c.lintWrite(ctx, txn)
}

// lintWrite is lintTxn without the shortcuts.
func (c *Call) lintWrite(ctx context.Context, txn *config.Txn) (lint.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.WriteTimeout)
	defer cancel()
	// Without the barrier, a member that lags would compare with older files than the writer has seen.
	if err := c.gate.store.Refresh(ctx); err != nil {
		return lint.Report{}, problem.NotApplied(err)
	}
	report := c.lint(txn.Namespace).Write(ctx, txn, c.forcesAll())
	if report.IsIncomplete && !c.forcesAll() && !c.refuses(report) {
		return lint.Report{}, errNotChecked
	}
	return report, nil
}

// lintOperation is lintTxn for a single put or delete.
func (c *Call) lintOperation(
	ctx context.Context, namespace string, o config.Operation, is config.Precondition,
) (lint.Report, error) {
	if !c.lint(namespace).MayHarm(o) {
		return lint.Report{}, nil
	}
	conditions := []config.Condition{{Key: o.Key, Is: is}}
	return c.lintWrite(ctx, &config.Txn{Namespace: namespace, If: conditions, Then: []config.Operation{o}})
}

// lintSchema finds the newly misspelled keywords of a schema.
func (c *Call) lintSchema(ctx context.Context, change config.AttachSchema) (lint.Report, error) {
	if len(schemalint.NearMisses(change.Document, nil)) == 0 {
		return lint.Report{}, nil
	}
	if err := c.gate.store.Refresh(ctx); err != nil {
		return lint.Report{}, problem.NotApplied(err)
	}
	return c.lint(change.Namespace).Schema(change), nil
}

// findHarms adds the harms of a transaction to its dry run. They are warnings if the request overrides them.
func (c *Call) findHarms(ctx context.Context, txn config.Txn, found *Inspection) error {
	report, err := c.lintTxn(ctx, &txn)
	if err != nil {
		return err
	}
	isRefused := c.judge(report).refusal != nil
	found.Accepted = found.Accepted && !isRefused
	for _, harm := range report.Harms {
		found.Findings = slices.DeleteFunc(found.Findings, func(f config.Finding) bool {
			return harm.Rule == remedy.RuleSyntax && f.Kind == config.FindingSyntax && f.Key == harm.Key
		})
		found.Add(config.Finding{
			Kind: lint.FindingHarm, Rule: harm.Rule, Warning: !isRefused, Key: harm.Key, Line: harm.Line, Column: harm.Column,
			Pointer: harm.Field, Message: harm.Text,
		})
	}
	return nil
}

// CheckStart returns the error for a start that it refuses. isForced is set if the start passes despite its harms.
// queryPrefix is as for Act. The check comes before the new release is made, so an error leaves nothing behind.
func (c *Call) CheckStart(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *rollout.Action,
) (isForced bool, err error) {
	channel, err = c.startTarget(ctx, channel, a)
	if err != nil {
		return false, err
	}
	namespace := c.request.Namespace
	if a.Release != "" {
		_, err = rollout.NamedRelease(view, namespace, queryPrefix, channel, a.Release)
	} else {
		err = view.CheckRevisionIn(namespace, cmp.Or(a.Revision, view.Revision))
	}
	if err != nil {
		return false, err
	}
	if a.Revert {
		c.request.Force = "true" // Only a schema can refuse values that were stable.
	}
	report := c.lintIn(view, namespace).Start(ctx, channel, a)
	// Readers rely on a schema, so only callers who may change it can exceed it.
	if violations := report.Violations(); len(violations) > 0 {
		return false, problem.NotApplied(problem.SchemaViolation.Because(
			"%v. Force overrides no schema, so to roll out these values as they are, first change or delete the schema",
			&HarmError{Harms: violations}))
	}
	if report.IsIncomplete && !a.Revert && (!c.forcesAll() || report.SkipsSchemas) {
		if header := c.request.ReplyHeader; header != nil && report.CheckedMerges > 0 {
			header.Set("Conclave-Progress", strconv.Itoa(report.CheckedMerges))
		}
		return false, errNotChecked
	}
	v := c.judge(report)
	return v.isForced, v.refusal
}

// ResolveMediaType returns the media type that a put stores; see lint.Check.MediaType.
func (c *Call) ResolveMediaType(ctx context.Context, put config.Put, prefersKeep bool) (string, error) {
	if !lint.MayKeepAnyType(put, prefersKeep) {
		return put.MediaType, nil
	}
	// Without the barrier, a member that lags would decide by an older version of the key than the others.
	if err := c.gate.store.Refresh(ctx); err != nil {
		return "", err
	}
	return c.lint(put.Namespace).MediaType(ctx, put, prefersKeep)
}

// WarnOfEarlierType warns if a put is stored as text, because its key has lost its media type in an earlier write.
// revision is the put's revision.
func (c *Call) WarnOfEarlierType(ctx context.Context, put config.Put, prefersKeep bool, revision uint64) {
	c.warn(c.lint(put.Namespace).EarlierType(ctx, put, prefersKeep, revision)...)
}

// WarnOfRevertFields adds the field warnings of a revert's dry run at a revision.
func (c *Call) WarnOfRevertFields(ctx context.Context, namespace string, revision uint64, plan config.RevertPlan) {
	c.warnOnce(c.lint(namespace).FieldsOfRevert(ctx, revision, plan)...)
}
