package gate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/schemalint"
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/internal/remedy"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file warns of writes that the store accepts, but that probably don't mean what their author intended.

// warnOfMeaning adds a Conclave-Warning for each probable mistake in a revision's values.
func (c *Call) warnOfMeaning(revisionNumber uint64) {
	view := c.gate.store.Current()
	revision := view.RevisionAt(revisionNumber)
	if c.request.ReplyHeader == nil || revision == nil {
		return
	}
	warnings := 0
	for change := range revision.Changes() {
		entry := change.Entry
		if entry.Deleted() {
			continue
		}
		old, _ := view.GetAt(change.Namespace, entry.Key, revisionNumber-1) // Pruned history counts as no value.
		value := document.Part{Key: entry.Key, MediaType: entry.MediaType, Value: entry.Value}
		for _, mistake := range c.probableMistakes(change.Namespace, old, value) {
			c.request.ReplyHeader.Add("Conclave-Warning", fmt.Sprintf("key %+.100q %s", entry.Key, mistake))
			warnings++
		}
		if warnings >= maxWarnings {
			return
		}
	}
}

// findMistakes adds the warnings of warnOfMeaning to a dry run.
func (c *Call) findMistakes(view *config.View, txn config.Txn, found *Inspection) {
	for _, o := range slices.Concat(txn.Then, txn.Else) {
		if o.Kind != config.OperationPut || !slices.Contains(found.Changed, o.Key) {
			continue
		}
		value := document.Part{Key: o.Key, MediaType: o.MediaType, Value: o.Value}
		for _, mistake := range c.probableMistakes(txn.Namespace, view.Get(txn.Namespace, o.Key), value) {
			found.Add(config.Finding{Kind: config.FindingRender, Warning: true, Key: o.Key, Message: "the key " + mistake})
		}
	}
}

// probableMistakes describes what is suspect about a value that replaces old, which may be nil. Each text completes a
// sentence that starts with the key.
func (c *Call) probableMistakes(namespace string, old *config.Entry, value document.Part) (mistakes []string) {
	format := document.FileFormat(value)
	looksJoined := textfile.LooksJoined(value.Key, string(format), value.MediaType, value.Value)
	if format == "" && value.MediaType == textfile.FormType {
		looksJoined = looksJoined || looksJoinedInAnyFormat(value)
	}
	if looksJoined || c.joinsLines(namespace, old, value) {
		mistakes = append(mistakes, textfile.JoinedWarning)
	}
	changesType := old != nil && old.MediaType != value.MediaType
	if mistake := wrappedValueMistake(value, format, old == nil || changesType); mistake != "" {
		mistakes = append(mistakes, mistake)
	}
	if changesType && isStructured(old.MediaType) && !isStructured(value.MediaType) {
		lost := document.FileFormat(document.Part{MediaType: old.MediaType})
		mistakes = append(mistakes, fmt.Sprintf("loses the media type %s, so a render of its folder has the value as a string; "+
			"to keep the type, write valid %s, and name the type in Content-Type or --type",
			lost.MediaType(), strings.ToUpper(string(lost))))
	}
	return mistakes
}

// looksJoinedInAnyFormat is for a key whose name and media type show no format. The guess is too weak to repeat in
// every render, so only the write warns.
func looksJoinedInAnyFormat(value document.Part) bool {
	return slices.ContainsFunc([]string{"yaml", "properties", "json"}, func(format string) bool {
		return textfile.LooksJoined(value.Key, format, "", value.Value)
	})
}

// joinsLines reports whether curl -d replaces several lines with one, in any format but JSON. It returns false if the
// caller may not read the key.
func (c *Call) joinsLines(namespace string, old *config.Entry, value document.Part) bool {
	if old == nil || !c.request.IsFormPut || textfile.HasLineBreak(value.Value) {
		return false
	}
	if isBlank(value.Value) || json.Valid(value.Value) {
		return false
	}
	hadSeveralLines := textfile.HasLineBreak(bytes.TrimSpace(old.Value))
	return hadSeveralLines && c.May(access.Need{Right: access.Read, Namespace: namespace, Name: value.Key})
}

// wrappedValueMistake describes a body that wraps or names the intended value, or returns "". isNewType is set if
// the key is new or changes its media type, so a JSON value that is meant to look like a wrapper gets one warning.
func wrappedValueMistake(value document.Part, format document.Format, isNewType bool) string {
	isForm := value.MediaType == textfile.FormType && format == ""
	switch {
	case strings.HasPrefix(value.MediaType, "multipart/form-data"):
		return remedy.Hint(remedy.Body, "", "multipart")
	case isForm && bytes.HasPrefix(value.Value, []byte("value=")):
		return remedy.Hint(remedy.Body, "", "value=")
	case isForm && wrapperStart.Match(value.Value), isNewType && isOnlyWrapper(value):
		return remedy.Hint(remedy.Body, "", "data")
	case value.MediaType == textfile.FormType && looksURLEncoded(value.Value):
		return remedy.Hint(remedy.Body, "", "urlencode")
	case format != "" && string(value.Value) == path.Base(value.Key):
		return remedy.Hint(remedy.Body, "", "name")
	}
	return ""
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
