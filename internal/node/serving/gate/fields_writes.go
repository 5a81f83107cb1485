package gate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file gives each kind of write and dry run its field warnings.

// FindingField is the kind of a field warning.
const FindingField config.FindingKind = "field"

func (w fieldWarning) String() string {
	return fmt.Sprintf("%s: %.500s", remedy.Location(w.Key, w.Line, 0), w.Text)
}

// addHeaders adds a Conclave-Warning for each warning that the response lacks.
func (f *fieldCheck) addHeaders(ctx context.Context) {
	const shrunk = string(client.WarningShrunk)
	header := f.call.request.ReplyHeader
	for _, warning := range f.run(ctx) {
		line := problem.ASCIILine(warning.String())
		if header != nil && !slices.Contains(header["Conclave-Warning"], line) {
			header.Add("Conclave-Warning", line)
		}
		if header != nil && warning.IsShrink && !slices.Contains(header["Conclave-Warning-Code"], shrunk) {
			header.Add("Conclave-Warning-Code", shrunk)
		}
	}
}

// addOperation records an operation of a dry run.
func (f *fieldCheck) addOperation(o config.Operation) {
	switch o.Kind {
	case config.OperationPut:
		f.add(o.Key, &config.Entry{Key: o.Key, MediaType: o.MediaType, Value: o.Value, Version: 1})
	case config.OperationDelete:
		f.add(o.Key, nil)
	default:
	}
}

// warnOfFields adds the field warnings of a written revision.
func (c *Call) warnOfFields(ctx context.Context, revisionNumber uint64) {
	check := c.newFieldCheck("", revisionNumber-1)
	if check == nil {
		return
	}
	if revision := check.view.RevisionAt(revisionNumber); revision != nil {
		for change := range revision.Changes() {
			check.namespace = change.Namespace
			check.add(change.Entry.Key, change.Entry)
		}
		check.addHeaders(ctx)
	}
}

// warnOfPutFields adds the field warnings of a put that follows a revision.
func (c *Call) warnOfPutFields(ctx context.Context, revision uint64, put config.Put) {
	if check := c.newFieldCheck(put.Namespace, revision); check != nil {
		check.addOperation(operationOf(put))
		check.addHeaders(ctx)
	}
}

// WarnOfRevertFields adds the field warnings of a revert's dry run at a revision.
func (c *Call) WarnOfRevertFields(ctx context.Context, namespace string, revision uint64, plan config.RevertPlan) {
	if check := c.newFieldCheck(namespace, revision); check != nil {
		for _, undo := range plan.Undos {
			check.add(undo.Key, cmp.Or(undo.Merged, undo.Then))
		}
		check.addHeaders(ctx)
	}
}

// warnOfRollbackFields adds the field warnings of a rollback's dry run in a view.
func (c *Call) warnOfRollbackFields(ctx context.Context, view *config.View, rollback config.Rollback) {
	check := c.newFieldCheck(rollback.Namespace, view.Revision)
	if check == nil {
		return
	}
	o := config.DiffOptions{Prefix: rollback.Prefix, From: view.Revision, To: rollback.To, ToRelease: rollback.ToRelease}
	for isLastPage := false; !isLastPage; {
		page, err := view.Diff(rollback.Namespace, o)
		if err != nil || ctx.Err() != nil {
			clear(check.values) // A part of the change could cause false warnings.
			check.skip(rollback.Prefix, "the member couldn't list all changes; use conclave check")
			break
		}
		for _, difference := range page.Differences {
			check.add(difference.Key, difference.After)
		}
		o.After = page.Next
		isLastPage = page.Next == ""
	}
	check.addHeaders(ctx)
}

// findFields adds the field warnings of a transaction's dry run in a view.
func (c *Call) findFields(ctx context.Context, view *config.View, txn config.Txn, found *Inspection) {
	check := c.newFieldCheck(txn.Namespace, view.Revision)
	if check == nil {
		return
	}
	branch := txn.Then
	if len(txn.Else) > 0 && !view.Holds(&txn) {
		branch = txn.Else
	}
	for _, o := range branch {
		check.addOperation(o)
	}
	var fields []config.Finding
	for _, warning := range check.run(ctx) {
		finding := config.Finding{Kind: FindingField, Warning: true, Key: warning.cause}
		// An editor shows a finding at its key and line, so finding.Key must be a key that the transaction changes.
		if warning.Key == warning.cause {
			finding.Line, finding.Message = warning.Line, warning.Text
		} else {
			finding.OtherKey, finding.Message = warning.Key, warning.String()
		}
		isHarm := func(other config.Finding) bool {
			return other.Kind == FindingHarm && other.Key == warning.Key && other.Line == warning.Line
		}
		if !slices.ContainsFunc(found.Findings, isHarm) {
			fields = append(fields, finding)
		}
	}
	// Add field warnings only up to MaxFindings. Dropping the rest doesn't set found.More, because scripts read it.
	room := config.MaxFindings - len(found.Findings)
	if len(fields) > room && room > 0 {
		fields[room-1] = config.Finding{Kind: FindingField, Warning: true, Key: fields[room-1].Key,
			Message: "this and further field warnings were left out; use conclave check"}
	}
	found.Findings = append(found.Findings, fields[:min(room, len(fields))]...)
}

func operationOf(put config.Put) config.Operation {
	return config.Operation{Kind: config.OperationPut, Key: put.Key, Value: put.Value, MediaType: put.MediaType}
}
