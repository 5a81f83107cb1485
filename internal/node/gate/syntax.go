package gate

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// emptiedValueRemedy ends each warning about an emptied value that has no structured format.
const emptiedValueRemedy = "unless you meant that, check what produced the value"

// warnOfSyntax adds a Conclave-Warning for each value of a revision that was emptied, and for each file that doesn't
// parse. A file is a value in a structured format, such as JSON or YAML. The write has already succeeded, so a node
// that is short of parsers or memory skips the check.
func (c *Call) warnOfSyntax(ctx context.Context, revisionNumber uint64) {
	header := c.request.ReplyHeader
	view := c.gate.store.Current()
	revision := view.RevisionAt(revisionNumber)
	if header == nil || revision == nil {
		return
	}
	warnings := 0
	for change := range revision.Changes() {
		file := document.Part{Key: change.Entry.Key, MediaType: change.Entry.MediaType, Value: change.Entry.Value}
		if change.Entry.Deleted() {
			continue
		}
		if warnings == maxWarnings {
			return
		}
		if c.emptiesPlainValue(view, change.Namespace, file, revisionNumber-1) {
			warnings++
			header.Add("Conclave-Warning", fmt.Sprintf("key %+.100q is empty now; %s", file.Key, emptiedValueRemedy))
			continue
		}
		// PlainlyParses cheaply accepts valid JSON, and values without a structured format.
		if document.PlainlyParses(file) {
			continue
		}
		if c.becameEmpty(view, change.Namespace, file, revisionNumber) {
			warnings++
			header.Add("Conclave-Warning",
				fmt.Sprintf("key %+.100q had fields, and is empty now; %s", file.Key, document.EmptiedRemedy))
			continue
		}
		syntaxErr, err := c.findSyntaxError(ctx, file)
		if err != nil {
			return
		}
		if syntaxErr == nil {
			continue
		}
		mayRead := c.May(access.Need{Right: access.Read, Namespace: change.Namespace, Name: file.Key})
		if !mayRead || c.IsSensitive(change.Namespace, file.Key) { // A rollback writes values that the caller never sent.
			syntaxErr = syntaxErr.WithoutNames()
		}
		warnings++
		header.Add("Conclave-Warning", problem.ASCIILine(fmt.Sprintf("key %.100q %s %s: %.200s",
			file.Key, document.WrittenBroken, document.FileFormat(file), syntaxErr.Error())))
	}
}

// becameEmpty reports whether a file is empty, but had fields up to a revision. It returns false if the caller
// may not read the key.
func (c *Call) becameEmpty(view *config.View, namespace string, file document.Part, revision uint64) bool {
	read := access.Need{Right: access.Read, Namespace: namespace, Name: file.Key}
	return document.IsEmptyFile(file) && c.May(read) && view.HadFields(namespace, file.Key, revision)
}

// emptiesPlainValue reports whether a value without a structured format, such as a password, is blank, although its
// key had content at a revision. A caller that may not read the key must learn nothing about the old value, so
// every blank value counts for that caller.
func (c *Call) emptiesPlainValue(view *config.View, namespace string, value document.Part, revision uint64) bool {
	if !isBlank(value.Value) || document.IsEmptyFile(value) {
		return false
	}
	if !c.May(access.Need{Right: access.Read, Namespace: namespace, Name: value.Key}) {
		return true
	}
	old, err := view.GetAt(namespace, value.Key, revision)
	return err == nil && old != nil && !isBlank(old.Value)
}

func isBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

// findEmptied adds a warning for each value that a dry run's transaction would empty.
func (c *Call) findEmptied(view *config.View, txn config.Txn, found *Inspection) {
	for _, o := range slices.Concat(txn.Then, txn.Else) {
		file := document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
		var message string
		switch {
		case o.Kind != config.OperationPut:
		case c.becameEmpty(view, txn.Namespace, file, view.Revision):
			message = "the file had fields, and would be empty; " + document.EmptiedRemedy
		case c.emptiesPlainValue(view, txn.Namespace, file, view.Revision):
			message = "the value would be empty; " + emptiedValueRemedy
		}
		if message != "" && slices.Contains(found.Changed, o.Key) {
			found.Add(config.Finding{Kind: config.FindingRender, Warning: true, Key: o.Key, Message: message})
		}
	}
}

// findSyntaxError returns a file's syntax error, or nil. It fails if no parser becomes free within
// parserTimeout.
func (c *Call) findSyntaxError(ctx context.Context, file document.Part) (*document.DecodeError, error) {
	ctx, cancel := context.WithTimeout(ctx, parserTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return nil, err
	}
	defer c.gate.LeaveParser()
	return c.gate.store.Workspace().Mistake(file), nil
}

// writeValues calls write, and then warns of syntax errors in the written values.
func writeValues[T any](
	ctx context.Context, c *Call, change T, method func(context.Context, T) (config.Result, error),
) (config.Result, error) {
	result, err := write(ctx, c, change, method)
	if err == nil && result.Changes > 0 {
		c.warnOfSyntax(ctx, result.Revision)
	}
	return result, err
}
