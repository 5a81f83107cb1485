package httpapi

import (
	"bytes"
	"encoding/base64"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/pkg/config"
)

// A client on a slow link needs a response's length, to know whether its download will finish in time. Without the
// length, it starts a second download. This file computes the length of an envelope without encoding the value twice.

// lineSeparators are the only characters outside ASCII that marshalLine escapes.
var lineSeparators = []string{"\u0085", "\u2028", "\u2029"}

// escapeGrowth says how many bytes the escape of each ASCII character adds. It is 0 for all other bytes.
var escapeGrowth = func() (added [256]uint8) {
	for character := range rune(utf8.RuneSelf) {
		added[character] = uint8(len(mustEncode(string(character))) - len(`"x"`))
	}
	return added
}()

// envelopeLength returns how many bytes jsonWriter.entry writes for an entry whose value isn't hidden.
func envelopeLength(namespace string, e *config.Entry) int {
	head := len(mustEncode(newEntryBody(namespace, e)))
	if !utf8.Valid(e.Value) {
		return head + len(`,"base64":""`) + base64.StdEncoding.EncodedLen(len(e.Value))
	}
	length := head + len(`,"text":""`) + len(e.Value)
	for _, b := range e.Value {
		length += int(escapeGrowth[b])
	}
	for _, separator := range lineSeparators {
		length += bytes.Count(e.Value, []byte(separator)) * (len(`\u0000`) - len(separator))
	}
	return length
}
