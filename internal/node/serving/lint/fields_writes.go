package lint

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file gives each kind of write and dry run its field warnings.

// These are the kinds of a dry run's findings, besides the kinds of the store.
const (
	// FindingHarm is a reason to refuse the write.
	FindingHarm config.FindingKind = "harm"
	// FindingField is a field warning.
	FindingField config.FindingKind = "field"
	// FindingOwner is the warning for a key that a ConfigSet manages.
	FindingOwner config.FindingKind = "owner"
)

func (w fieldWarning) String() string {
	return fmt.Sprintf("%s: %.500s", remedy.Location(w.Key, w.Line, 0), w.Text)
}

// result runs the check, and returns its warnings.
func (f *fieldCheck) result(ctx context.Context) (warnings []Warning) {
	for _, found := range f.run(ctx) {
		warning := Warning{Text: found.String()}
		if found.IsShrink {
			warning.Code = client.WarningShrunk
		}
		warnings = append(warnings, warning)
	}
	return warnings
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

// FieldsOfRevision returns the field warnings of a written revision.
func (c Check) FieldsOfRevision(ctx context.Context, revisionNumber uint64) []Warning {
	check := c.newFieldCheck(revisionNumber - 1)
	if check == nil {
		return nil
	}
	if revision := c.View.RevisionAt(revisionNumber); revision != nil {
		for change := range revision.Changes() {
			check.add(change.Entry.Key, change.Entry)
		}
	}
	return check.result(ctx)
}

// FieldsOfPut returns the field warnings of a put that follows a revision.
func (c Check) FieldsOfPut(ctx context.Context, revision uint64, put config.Put) []Warning {
	check := c.newFieldCheck(revision)
	if check == nil {
		return nil
	}
	check.addOperation(OperationOf(put))
	return check.result(ctx)
}

// FieldsOfRevert returns the field warnings of a revert's dry run at a revision.
func (c Check) FieldsOfRevert(ctx context.Context, revision uint64, plan config.RevertPlan) []Warning {
	check := c.newFieldCheck(revision)
	if check == nil {
		return nil
	}
	for _, undo := range plan.Undos {
		check.add(undo.Key, cmp.Or(undo.Merged, undo.Then))
	}
	return check.result(ctx)
}

// FieldsOfRollback returns the field warnings of a rollback's dry run.
func (c Check) FieldsOfRollback(ctx context.Context, rollback config.Rollback) []Warning {
	view := c.View
	check := c.newFieldCheck(view.Revision)
	if check == nil {
		return nil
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
	return check.result(ctx)
}

// AddFieldFindings adds the field warnings of a transaction to its dry run.
func (c Check) AddFieldFindings(ctx context.Context, txn config.Txn, found *config.Inspection) {
	check := c.newFieldCheck(c.View.Revision)
	if check == nil {
		return
	}
	branch := txn.Then
	if len(txn.Else) > 0 && !c.View.Holds(&txn) {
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
