package gate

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
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file warns of writes that the store accepts, but that probably don't mean what their author intended.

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

// warnOfMeaning adds a Conclave-Warning for each probable mistake in a revision's values.
func (c *Call) warnOfMeaning(revisionNumber uint64) {
	view := c.gate.store.Current()
	revision := view.RevisionAt(revisionNumber)
	if c.request.ReplyHeader == nil || revision == nil {
		return
	}
	var around *surroundings
	warnings := 0
	for change := range revision.Changes() {
		if change.Entry.Deleted() {
			continue
		}
		if around == nil { // A revision changes one namespace.
			around = c.newSurroundings(view, change.Namespace, revisionNumber)
		}
		warnings += c.warnOfValue(around, partOf(change.Entry))
		if warnings >= maxWarnings {
			return
		}
	}
}

// warnOfValue adds a Conclave-Warning for each probable mistake in a written value, and returns their number.
func (c *Call) warnOfValue(around *surroundings, value document.Part) int {
	old, _ := around.view.GetAt(around.namespace, value.Key, around.revision-1) // Pruned history counts as no value.
	mistakes := c.probableMistakes(writtenValue{Part: value, surroundings: around, old: old})
	if c.emptiesPlainValue(around.namespace, old, value) {
		mistakes = append(mistakes, "is empty now; "+emptiedValueRemedy)
	}
	for _, mistake := range mistakes {
		c.request.ReplyHeader.Add("Conclave-Warning", fmt.Sprintf("key %+.100q %s", value.Key, mistake))
	}
	return len(mistakes)
}

// findMistakes adds the warnings of warnOfMeaning to a dry run.
func (c *Call) findMistakes(view *config.View, txn config.Txn, found *Inspection) {
	var keys []string
	puts := map[string]document.Part{}
	for _, o := range slices.Concat(txn.Then, txn.Else) {
		if o.Kind == config.OperationPut && slices.Contains(found.Changed, o.Key) {
			keys = append(keys, o.Key)
			puts[o.Key] = document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
		}
	}
	around := c.newSurroundings(view, txn.Namespace, view.Revision)
	around.unwritten = puts
	for _, key := range keys {
		old := view.Get(txn.Namespace, key)
		value := writtenValue{Part: puts[key], surroundings: around, old: old}
		if c.emptiesPlainValue(txn.Namespace, old, value.Part) {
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
func (c *Call) emptiesPlainValue(namespace string, old *config.Entry, value document.Part) bool {
	if !isBlank(value.Value) || document.IsEmptyFile(value) {
		return false
	}
	hadContent := old != nil && !isBlank(old.Value)
	return hadContent || !c.May(access.Need{Right: access.Read, Namespace: namespace, Name: value.Key})
}

func isBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

// probableMistakes describes what is suspect about a value. Each text completes a sentence that starts with the key.
func (c *Call) probableMistakes(w writtenValue) (mistakes []string) {
	format := document.FileFormat(w.Part)
	looksJoined := textfile.LooksJoined(w.Key, string(format), w.MediaType, w.Value)
	if format == "" && w.MediaType == textfile.FormType {
		looksJoined = looksJoined || textfile.LooksJoinedInAnyFormat(w.Value)
	}
	if looksJoined || c.joinsLines(w.namespace, w.old, w.Part) {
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
func (c *Call) typeChangeMistake(w writtenValue) string {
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

// joinsLines reports whether curl -d replaces several lines with one, in any format but JSON. It returns false if the
// caller may not read the key.
func (c *Call) joinsLines(namespace string, old *config.Entry, value document.Part) bool {
	if old == nil || c.request.PutType != textfile.FormType || textfile.HasLineBreak(value.Value) {
		return false
	}
	if isBlank(value.Value) || json.Valid(value.Value) {
		return false
	}
	hadSeveralLines := textfile.HasLineBreak(bytes.TrimSpace(old.Value))
	return hadSeveralLines && c.May(access.Need{Right: access.Read, Namespace: namespace, Name: value.Key})
}

// wrappedValueMistake describes a body that wraps or names the intended value, or returns "".
func (c *Call) wrappedValueMistake(w writtenValue) string {
	// A key that keeps its media type doesn't show that curl -d sent the value.
	isForm := c.request.PutType == textfile.FormType || w.MediaType == textfile.FormType
	isNamedFile := document.FileFormat(document.Part{Key: w.Key}) != ""
	isPlainForm := isForm && !isNamedFile
	switch {
	case strings.HasPrefix(w.MediaType, "multipart/form-data"):
		return remedy.Hint(remedy.Body, "", "multipart")
	case isPlainForm && bytes.HasPrefix(w.Value, []byte("value=")):
		return remedy.Hint(remedy.Body, "", "value=")
	case c.isSuspectWrapper(w, isPlainForm):
		return remedy.Hint(remedy.Body, "", "data")
	case isForm && looksURLEncoded(w.Value):
		return remedy.Hint(remedy.Body, "", "urlencode")
	case document.FileFormat(w.Part) != "" && string(w.Value) == path.Base(w.Key):
		return remedy.Hint(remedy.Body, "", "name")
	}
	return ""
}

// isSuspectWrapper reports whether a value looks like the body of another store's API. A JSON value that is meant to
// look like that gets one warning, when the key is created or takes that form.
func (c *Call) isSuspectWrapper(w writtenValue, isPlainForm bool) bool {
	switch {
	case !wrapperStart.Match(w.Value):
		return false
	case isPlainForm && !isStructured(w.MediaType):
		return true
	case w.old == nil || w.old.MediaType != w.MediaType:
		return isOnlyWrapper(w.Part)
	}
	mayReadOld := c.May(access.Need{Right: access.Read, Namespace: w.namespace, Name: w.Key})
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

// warnOfKeywords adds a Conclave-Warning for each unknown keyword of a valid schema.
func (c *Call) warnOfKeywords(schema config.AttachSchema) {
	if c.request.ReplyHeader == nil {
		return
	}
	for _, warning := range schemalint.Warnings(schema.Document) {
		c.request.ReplyHeader.Add("Conclave-Warning", fmt.Sprintf("prefix %+.60q: %s", schema.Prefix, warning))
	}
}
