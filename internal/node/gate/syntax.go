package gate

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// warnOfSyntax adds a Conclave-Warning for each file of a revision that doesn't parse. The
// write has succeeded, so a node that is short of parsers or memory leaves the check out.
func (c *Call) warnOfSyntax(ctx context.Context, number uint64) {
	header := c.request.ReplyHeader
	revision := c.gate.store.Current().RevisionAt(number)
	if header == nil || revision == nil {
		return
	}
	warnings := 0
	for change := range revision.Changes() {
		file := document.Part{Key: change.Entry.Key, MediaType: change.Entry.MediaType, Value: change.Entry.Value}
		if change.Entry.Deleted() || document.PlainlyParses(file) {
			continue
		}
		mistake, err := c.findMistake(ctx, file)
		if err != nil || warnings == maxWarnings {
			return
		}
		if mistake == nil {
			continue
		}
		if c.IsSensitive(change.Namespace, file.Key) {
			mistake = mistake.WithoutNames()
		}
		warnings++
		header.Add("Conclave-Warning", asciiLine(fmt.Sprintf("key %.100q %s %s: %.200s",
			file.Key, document.WrittenBroken, document.FileFormat(file), mistake.Error())))
	}
}

func (c *Call) findMistake(ctx context.Context, file document.Part) (*document.DecodeError, error) {
	ctx, cancel := context.WithTimeout(ctx, parserPatience)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return nil, err
	}
	defer c.gate.LeaveParser()
	return c.gate.store.Workspace().Mistake(file), nil
}

// writeValues is write for a change that brings new values.
func writeValues[T any](ctx context.Context, c *Call, change T, method func(context.Context, T) (config.Result, error)) (config.Result, error) {
	result, err := write(ctx, c, change, method)
	if err == nil && result.Changes > 0 {
		c.warnOfSyntax(ctx, result.Revision)
	}
	return result, err
}
