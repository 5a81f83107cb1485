package exchange

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// NewLinesWriter returns a Writer of JSON lines, one API entry per line.
func NewLinesWriter(out io.Writer, namespace string) Writer { return &linesWriter{out, namespace} }

type linesWriter struct {
	out       io.Writer
	namespace string
}

func (l *linesWriter) Add(i Item) error {
	return json.NewEncoder(l.out).Encode(client.Entry{
		Namespace: l.namespace, Key: i.Key, Revision: i.Revision, Type: i.Type, Value: i.Value,
	})
}

func (l *linesWriter) Close() error { return nil }

// readLines reads a sequence or an array of entries, and ignores namespaces and revisions.
func (s *Source) readLines(text []byte, name string) error {
	return eachRecord(text, name, func(record []byte, origin string) error {
		var entry client.Entry
		if err := entry.UnmarshalJSON(record); err != nil {
			return fmt.Errorf(`%s: %w; want an entry like {"key":"a","text":"1"}`, origin, RedactJSONError(err))
		}
		if entry.Key == "" {
			return fmt.Errorf(`%s: the entry needs a "key"; to split a document into keys, use --format nested`, origin)
		}
		if entry.Value == nil && isHidden(record) {
			return fmt.Errorf("%s: the value of %q is hidden, because the key is sensitive; make the file with conclave export, or with --reveal",
				origin, shorten(entry.Key))
		}
		if entry.Value == nil {
			return fmt.Errorf(`%s: the entry of %q has no value; add "text" or "base64", or use --format consul for a "value" in base64`,
				origin, shorten(entry.Key))
		}
		s.noteUnknownFields(record)
		if s.skipFolderMarker(entry.Key, entry.Value) {
			return nil
		}
		return s.add(Item{Key: entry.Key, Value: entry.Value, Type: entry.Type, Origin: origin})
	})
}

// entryFields are the fields of an API entry, in lower case.
var entryFields = []string{
	"namespace", "key", "revision", "createrevision", "version", "type", "text", "base64", "by", "size", "time",
}

// noteUnknownFields reports misspelled fields, such as contentType for type.
func (s *Source) noteUnknownFields(record []byte) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(record, &fields) // The record already parsed as an entry.
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool {
		return slices.Contains(entryFields, strings.ToLower(name))
	})
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		s.note("ignored unknown fields (an entry has key, type, and text or base64)", name)
	}
}

// isHidden reports whether a listing left out the record's value.
func isHidden(record []byte) bool {
	var marked struct{ Hidden bool }
	return json.Unmarshal(record, &marked) == nil && marked.Hidden
}
