package command

import (
	"bytes"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A generator that fails leaves an empty file or pipe. A node can't distinguish that from a value that is empty on
// purpose, so put and import refuse it themselves.

// IsBlank reports whether a value has only white space, as echo gives for an unset variable.
func IsBlank(value []byte) bool { return len(bytes.TrimSpace(value)) == 0 }

// EmptiesValue reports whether a blank file would replace a stored value that isn't blank. stored is nil for a new key.
// It is false for a file with fields, which the node refuses with a better remedy.
func EmptiesValue(stored *client.Entry, file document.Part) bool {
	if stored == nil || !IsBlank(file.Value) || IsBlank(stored.Value) {
		return false
	}
	return !document.Empties(document.Part{Key: stored.Key, MediaType: stored.Type, Value: stored.Value}, file)
}
