package document

import (
	"encoding/json"
	"errors"
)

// WrittenBroken is part of a node's warning of a Mistake in a written value. A client that has
// checked the value itself can tell the warning by it.
const WrittenBroken = "was written, but doesn't parse as"

// PlainlyParses reports, without a parser's memory, whether a value needs no search for a Mistake.
func PlainlyParses(p Part) bool {
	format := formatOf(p)
	return format == "" || format == JSON && json.Valid(p.Value)
}

// Mistake returns why a file doesn't parse in the format of its media type, or else of its
// name. It accepts whatever some render can read, such as comments in JSON. It also returns
// nil if the workspace has no memory for the check.
func (w *Workspace) Mistake(p Part) *DecodeError {
	if PlainlyParses(p) {
		return nil
	}
	mistake, _ := errors.AsType[*DecodeError](w.newFile().parse(&p))
	return mistake
}
