package lint

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config"
)

// CommentsWarning replaces the syntax error of a file for which KeepsComments is true.
const CommentsWarning = "the file has comments or trailing commas, which a strict JSON reader refuses"

// KeepsComments reports whether a transaction replaces a JSON file that has comments or trailing commas, with a file
// that has no other syntax error. It returns false unless the request tolerates comments, and the caller may read
// the stored file.
func (c Check) KeepsComments(txn config.Txn, key string) bool {
	entry := c.View.Get(c.Namespace, key)
	isNamedJSON := document.FileFormat(document.Part{Key: key}) == document.JSON
	if !c.ToleratesComments || !isNamedJSON || entry == nil || !c.mayRead(key) {
		return false
	}
	isLenientJSON := func(file document.Part) bool {
		return document.FileFormat(file) == document.JSON && c.Linter.store.Workspace().CheckFile(file) == nil
	}
	branch := txn.Then
	if len(txn.Else) > 0 && !c.View.Holds(&txn) {
		branch = txn.Else
	}
	stored := partOf(entry)
	return !document.PlainlyParses(stored) && !document.IsEmptyFile(stored) && isLenientJSON(stored) &&
		slices.ContainsFunc(branch, func(o config.Operation) bool {
			return o.Kind == config.OperationPut && o.Key == key &&
				isLenientJSON(document.Part{Key: key, MediaType: o.MediaType, Value: o.Value})
		})
}
