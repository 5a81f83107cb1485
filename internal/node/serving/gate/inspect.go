package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A dry run checks a write without applying it. Its findings are the errors and warnings that the write would
// cause, such as a schema violation, or a change to a key that a ConfigSet (a Kubernetes resource that the
// operator syncs to the store) would revert.

// Inspection is a dry run's result, without the details that the caller may not read.
type Inspection struct {
	config.Inspection
	// Owners maps keys to their ConfigSets.
	Owners map[string]string
	// Schemas lists prefixes that have a schema. Only InspectSchemas sets it.
	Schemas []string
}

// Inspect does a dry run of a transaction against a linearizable view.
//
// An editor calls Inspect while the user types, so the store parses only the written values, and visits a limited
// number of stored keys. Rendering the affected folders would make each call cost more as the store grows.
func (c *Call) Inspect(ctx context.Context, txn config.Txn) (Inspection, config.Standing, error) {
	view, meta, err := c.View(ctx, config.ReadOptions{})
	if err != nil {
		return Inspection{}, meta, err
	}
	inspection, err := c.inspect(ctx, view, txn)
	if err == nil {
		err = c.findHarms(ctx, txn, &inspection)
	}
	if err == nil {
		c.lintIn(view, txn.Namespace).AddFieldFindings(ctx, txn, &inspection.Inspection)
	}
	return inspection, meta, err
}

// inspect does the dry run against a view. It redacts the store's findings for the caller, and adds warnings for
// probable mistakes and for keys that a ConfigSet manages.
func (c *Call) inspect(ctx context.Context, view *config.View, txn config.Txn) (Inspection, error) {
	ctx, cancel := context.WithTimeout(config.WithAuthority(ctx, config.Authority{Reason: c.request.Reason}),
		c.gate.options.WriteTimeout)
	defer cancel()
	if err := c.gate.enterDryRun(ctx, txn.Namespace); err != nil {
		return Inspection{}, err
	}
	defer c.gate.dryRuns.Leave(txn.Namespace)
	all, err := c.gate.store.Inspect(ctx, view, txn, func(key string) bool { return c.IsSensitive(txn.Namespace, key) })
	if err != nil {
		return Inspection{}, err
	}
	inspection := Inspection{Inspection: all}
	inspection.Findings = nil
	check := c.lintIn(view, txn.Namespace)
	for _, f := range all.Findings {
		f, isVisible := c.redactFinding(txn.Namespace, f)
		// Redaction can make consecutive findings equal. Keep only one of them.
		n := len(inspection.Findings)
		isRepeat := n > 0 && inspection.Findings[n-1] == f
		isTemplate := f.Kind == config.FindingSyntax && c.request.Lint.Templates.Match(f.Key)
		switch {
		case f.IsLimit:
			f.Kind = config.FindingRender // The value may be valid, but no render can read it.
		case f.Kind == config.FindingSyntax && check.KeepsComments(txn, f.Key):
			f.Warning, f.Message = true, lint.CommentsWarning
		case f.Kind == config.FindingStore && all.Quota != config.OutcomeApplied:
			f.Message = c.describeQuotaFinding(txn, all.Quota)
		}
		if isVisible && !isRepeat && !isTemplate {
			inspection.Add(f)
		}
	}
	check.AddValueFindings(txn, &inspection.Inspection)
	if c.needsOwnerWarnings() {
		inspection.Owners = check.AddOwnerFindings(&inspection.Inspection)
	}
	return inspection, nil
}

// redactFinding removes from a finding what the caller may not read: the details of a schema violation, or
// OtherKey, a second key that conflicts with the written one. isVisible is false if the whole finding must be
// dropped.
func (c *Call) redactFinding(namespace string, f config.Finding) (_ config.Finding, isVisible bool) {
	read := access.Need{Right: access.Read, Namespace: namespace, Name: f.Key}
	if f.Kind == config.FindingSchema && !c.May(read) {
		return config.Finding{Kind: f.Kind, Key: f.Key,
			Message: fmt.Sprintf("%v; the details need %s", config.ErrSchema, read)}, true
	}
	read.Name = f.OtherKey
	if f.OtherKey == "" || c.May(read) {
		return f, true
	}
	// The caller may not read OtherKey, and even without the name, the finding reveals that the key exists. That
	// is acceptable if the caller may write the key, because a conditional write would reveal as much.
	isVisible = c.May(access.Need{Right: access.Write, Namespace: namespace, Name: f.OtherKey})
	f.OtherKey = ""
	f.Message = "the key collides with one that you may not read; rename it (renders of their folder would fail)"
	return f, isVisible
}

// warnOfFindings inspects a put, and adds a Conclave-Warning header for each finding. dryRunErr is the result of
// the put's dry run. After any error but a schema violation, it adds nothing.
//
// The findings go into headers, not into the status or the body, because existing clients expect a put's dry run to
// return the status and the body that the put would return.
func (c *Call) warnOfFindings(ctx context.Context, put config.Put, dryRunErr error) {
	header, view := c.request.ReplyHeader, c.gate.store.Current()
	if header == nil || (dryRunErr != nil && !errors.Is(dryRunErr, config.ErrSchema)) {
		return
	}
	inspection, failure := c.inspect(ctx, view,
		config.Txn{Namespace: put.Namespace, Then: []config.Operation{lint.OperationOf(put)}})
	if failure != nil {
		header.Add("Conclave-Warning", problem.ASCIILine("the syntax and the renders were not checked: "+failure.Error()))
	}
	for _, f := range inspection.Findings[:min(len(inspection.Findings), lint.MaxWarnings)] {
		if f.Kind == config.FindingSchema && f.Line == 0 && f.Column == 0 {
			continue // The put's error already reports this.
		}
		location := remedy.Location(put.Key, f.Line, f.Column)
		header.Add("Conclave-Warning", problem.ASCIILine(fmt.Sprintf("%s: %.500s", location, f.Message)))
	}
}
