package document

import (
	"encoding/json"
	"errors"
	"regexp"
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
	mistake, _ := errors.AsType[*DecodeError](w.checkAsFile(p))
	return mistake
}

// checkAsFile parses a value as RenderFile does. In YAML and properties it also refuses a pasted
// space before or after a name, which is a syntax error in the other formats.
func (w *Workspace) checkAsFile(p Part) error {
	// SOPS wraps a format that it doesn't know in JSON.
	if hasEnvelope(p.Value) || IsEncrypted(p.Value) && json.Valid(p.Value) {
		return nil
	}
	file := w.newFile()
	if err := file.parse(&p); err != nil {
		return err
	}
	if format := formatOf(p); format != YAML && format != Properties {
		return nil
	}
	if field := file.pastedName(); field != nil {
		return badLine(int(field.line), warnPastedName)
	}
	return nil
}

// commentedJSON matches the names of JSON files whose programs accept comments, trailing commas and a byte order mark.
var commentedJSON = regexp.MustCompile(`(?i)\.jsonc$|(^|/)(appsettings|launchSettings|[tj]sconfig|\.?devcontainer|\.eslintrc|\.vscode/)[^/]*\.json$`)

// AllowsComments reports whether a value is JSON with a name whose program accepts comments.
func AllowsComments(p Part) bool {
	return formatOf(p) == JSON && !IsEmptyFile(p) && commentedJSON.MatchString(p.Key)
}

// CheckWrite returns a *DecodeError if the reader of a value couldn't parse it. A key with a
// file's name may have what only its program understands, such as a YAML tag. Other keys are
// read in a render of their folder, so CheckSyntax decides.
func (w *Workspace) CheckWrite(p Part) error {
	isStrictJSON := IsJSON(p.MediaType) && !AllowsComments(p)
	if formatByName(p.Key) == "" || isStrictJSON {
		return w.CheckSyntax(p)
	}
	err := w.checkAsFile(p)
	if errors.Is(err, errRenderTooLarge) {
		return badDocument("with its aliases expanded, it has more than %d bytes", MaxRenderBytes)
	}
	return err
}
