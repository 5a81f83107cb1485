package lint

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/document/valuekind"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file warns of writes that the store accepts, but that probably don't mean what their author intended.

// MaxWarnings limits the warnings about values in the headers of one response.
const MaxWarnings = 8

// writtenValue is a value that a write or a dry run stores.
type writtenValue struct {
	document.Part
	*surroundings
	// old is the entry that the value replaces, or nil.
	old *config.Entry
}

// surroundings is the context that all values of one write share.
type surroundings struct {
	view      *config.View
	namespace string
	// revision is the write's revision. A dry run has the view's revision, and its values in unwritten.
	revision  uint64
	unwritten map[string]document.Part
	bases     layered.BaseFinder
}

// lookUp returns a key's value after the write.
func (s *surroundings) lookUp(key string) (value document.Part, found bool) {
	if value, found = s.unwritten[key]; found {
		return value, true
	}
	stored, _ := s.view.GetAt(s.namespace, key, s.revision)
	if stored == nil {
		return document.Part{}, false
	}
	return partOf(stored), true
}

// Values returns a warning for each probable mistake in the values of a written revision.
func (c Check) Values(revisionNumber uint64) (warnings []Warning) {
	revision := c.View.RevisionAt(revisionNumber)
	if revision == nil {
		return nil
	}
	around := c.newSurroundings(revisionNumber)
	around.bases.HasKeys = c.hasKeys
	for change := range revision.Changes() {
		if entry := change.Entry; !entry.Deleted() {
			isNew := entry.CreateRevision == revisionNumber
			warnings = append(warnings, c.valueWarnings(around, partOf(entry), isNew)...)
		}
		if len(warnings) >= MaxWarnings {
			break
		}
	}
	return warnings
}

// hasKeys reports whether a folder has a key now. At an earlier revision, that would take a scan of its deleted keys.
func (c Check) hasKeys(folder string) bool {
	keys, err := c.View.References(c.Namespace, folder, c.View.Revision)
	if err != nil {
		return true
	}
	for range keys {
		return true
	}
	return false
}

// Value is Values for a revision with one value, which saves reading the revision back.
func (c Check) Value(revision uint64, value document.Part) []Warning {
	return c.valueWarnings(c.newSurroundings(revision), value, false /* isNew */)
}

// valueWarnings returns the warnings about one value. isNew is set if its key is known to have been absent.
func (c Check) valueWarnings(around *surroundings, value document.Part, isNew bool) (warnings []Warning) {
	var old *config.Entry
	if !isNew {
		old, _ = c.View.GetAt(c.Namespace, value.Key, around.revision-1) // Pruned history counts as no value.
	}
	mistakes := c.probableMistakes(writtenValue{Part: value, surroundings: around, old: old})
	if c.emptiesPlainValue(old, value) {
		mistakes = append(mistakes, "is empty now; "+emptiedValueRemedy)
	}
	for _, mistake := range mistakes {
		warnings = append(warnings, Warning{Text: fmt.Sprintf("key %+.100q %s", value.Key, mistake)})
	}
	return warnings
}

// AddValueFindings adds the warnings of Values to a dry run.
func (c Check) AddValueFindings(txn config.Txn, found *config.Inspection) {
	var keys []string
	puts := map[string]document.Part{}
	for _, o := range slices.Concat(txn.Then, txn.Else) {
		if o.Kind == config.OperationPut && slices.Contains(found.Changed, o.Key) {
			keys = append(keys, o.Key)
			puts[o.Key] = document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
		}
	}
	around := c.newSurroundings(c.View.Revision)
	around.unwritten = puts
	for _, key := range keys {
		old := c.View.Get(c.Namespace, key)
		value := writtenValue{Part: puts[key], surroundings: around, old: old}
		if c.emptiesPlainValue(old, value.Part) {
			found.Add(config.Finding{Kind: config.FindingRender, Warning: true, Key: key,
				Message: "the value would be empty; " + emptiedValueRemedy})
		}
		for _, mistake := range c.probableMistakes(value) {
			found.Add(config.Finding{Kind: config.FindingRender, Warning: true, Key: key, Message: "the key " + mistake})
		}
	}
}

// emptiedValueRemedy ends each warning about an emptied value that has no structured format.
const emptiedValueRemedy = "unless you meant that, check what produced the value"

// emptiesPlainValue reports whether a value without a structured format, such as a password, is blank, although the
// entry that it replaces has content. A caller that may not read the key must learn nothing about the old value, so
// every blank value counts for that caller.
func (c Check) emptiesPlainValue(old *config.Entry, value document.Part) bool {
	if !isBlank(value.Value) || document.IsEmptyFile(value) {
		return false
	}
	hadContent := old != nil && !isBlank(old.Value)
	return hadContent || !c.mayRead(value.Key)
}

func isBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

// probableMistakes describes what is suspicious about a value. Each text completes a sentence that starts with the key.
func (c Check) probableMistakes(w writtenValue) (mistakes []string) {
	format := document.FileFormat(w.Part)
	looksJoined := textfile.LooksJoined(w.Key, string(format), w.MediaType, w.Value)
	if format == "" && w.MediaType == textfile.FormType {
		looksJoined = looksJoined || textfile.LooksJoinedInAnyFormat(w.Value)
	}
	if looksJoined || (c.PutType == textfile.FormType && c.replacesLines(w.old, w.Part)) {
		mistakes = append(mistakes, textfile.JoinedWarning)
	}
	if mistake := c.wrappedValueMistake(w); mistake != "" {
		mistakes = append(mistakes, mistake)
	}
	if w.old != nil && isStructured(w.old.MediaType) && !isStructured(w.MediaType) {
		mistakes = append(mistakes, c.typeChangeMistake(w))
	}
	if len(mistakes) > 0 {
		return mistakes // Each of them names the cause of a changed kind.
	}
	if mistake := c.kindMistake(w); mistake != "" {
		mistakes = append(mistakes, mistake)
	}
	return mistakes
}

// typeChangeMistake describes a write that replaces JSON or YAML with text.
func (c Check) typeChangeMistake(w writtenValue) string {
	if kindOf(partOf(w.old)) == valuekind.String {
		return fmt.Sprintf("stays a string, so it is stored as text, and loses the media type %s; "+
			"for a quoted string or another kind, name the type in Content-Type or --type",
			document.FileFormat(partOf(w.old)).MediaType())
	}
	return lostTypeMistake("loses", w.old.MediaType)
}

// lostTypeMistake describes a key that is no longer JSON or YAML. verb is "loses" or "has lost".
func lostTypeMistake(verb, mediaType string) string {
	lost := document.FileFormat(document.Part{MediaType: mediaType})
	return fmt.Sprintf("%s the media type %s, so a render of its folder has the value as a string; "+
		"to keep the type, write valid %s, and name the type in Content-Type or --type",
		verb, lost.MediaType(), strings.ToUpper(string(lost)))
}

// replacesLines reports whether a value replaces several lines with one, in any format but JSON. It returns false if
// the caller may not read the key.
func (c Check) replacesLines(old *config.Entry, value document.Part) bool {
	if old == nil || textfile.HasLineBreak(value.Value) {
		return false
	}
	if isBlank(value.Value) || json.Valid(value.Value) {
		return false
	}
	hadSeveralLines := textfile.HasLineBreak(bytes.TrimSpace(old.Value))
	return hadSeveralLines && c.mayRead(value.Key)
}

// wrappedValueMistake describes a body that wraps or names the intended value, or returns "".
func (c Check) wrappedValueMistake(w writtenValue) string {
	// A key that keeps its media type doesn't show that curl -d sent the value.
	isForm := c.PutType == textfile.FormType || w.MediaType == textfile.FormType
	isNamedFile := document.FileFormat(document.Part{Key: w.Key}) != ""
	isPlainForm := isForm && !isNamedFile
	switch {
	case strings.HasPrefix(w.MediaType, "multipart/form-data"):
		return remedy.Hint(remedy.Body, "", "multipart")
	case isPlainForm && bytes.HasPrefix(w.Value, []byte("value=")):
		return remedy.Hint(remedy.Body, "", "value=")
	case c.isSuspiciousWrapper(w, isPlainForm):
		return remedy.Hint(remedy.Body, "", "data")
	case isForm && looksURLEncoded(w.Value):
		return remedy.Hint(remedy.Body, "", "urlencode")
	case document.FileFormat(w.Part) != "" && string(w.Value) == path.Base(w.Key):
		return remedy.Hint(remedy.Body, "", "name")
	}
	return ""
}

// isSuspiciousWrapper reports whether a value looks like the body of another store's API. A JSON value that is meant to
// look like that gets one warning, when the key is created or takes that form.
func (c Check) isSuspiciousWrapper(w writtenValue, isPlainForm bool) bool {
	switch {
	case !wrapperStart.Match(w.Value):
		return false
	case isPlainForm && !isStructured(w.MediaType):
		return true
	case w.old == nil || w.old.MediaType != w.MediaType:
		return isOnlyWrapper(w.Part)
	}
	mayReadOld := c.mayRead(w.Key)
	return isPlainForm && (!mayReadOld || !wrapperStart.Match(w.old.Value))
}

// wrapperStart matches the start of the JSON objects in which other stores' APIs take a value.
var wrapperStart = regexp.MustCompile(`^\{\s{0,16}"(data|value)" ?:`)

// urlEncoded matches text with an escape, and with no character that URL encoding would have escaped.
var urlEncoded = regexp.MustCompile(`^[\w.~+=-]*%[0-9A-F]{2}[\w.~+%-]*$`)

// maxWrapperBytes bounds how much of a value is searched for a wrapper or an encoding.
const maxWrapperBytes = 4 << 10

func looksURLEncoded(value []byte) bool {
	return urlEncoded.Match(value[:min(len(value), maxWrapperBytes)])
}

// isOnlyWrapper reports whether a key that isn't named like a file holds a wrapper with no other field.
func isOnlyWrapper(value document.Part) bool {
	if len(value.Value) > maxWrapperBytes || path.Ext(value.Key) != "" || !wrapperStart.Match(value.Value) {
		return false
	}
	var fields map[string]json.RawMessage
	err := json.Unmarshal(value.Value, &fields)
	return err == nil && len(fields) == 1
}

// UnknownKeywords returns a warning for each unknown keyword of a valid schema.
func UnknownKeywords(schema config.AttachSchema) (warnings []Warning) {
	for _, text := range schemalint.Warnings(schema.Document) {
		warnings = append(warnings, Warning{Text: fmt.Sprintf("prefix %+.60q: %s", schema.Prefix, text)})
	}
	return warnings
}
