package revert

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/internal/threeway"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

const (
	// MaxBytes limits each version of a file.
	MaxBytes = 256 << 10
	// tokenBytes is the memory for one token of a text diff. A token may be as short as one byte.
	tokenBytes = 192
	// matchBytes is the memory of one node while the items of lists are matched.
	matchBytes = 2 * tree.NodeBytes
)

var (
	errRevertSize    = fmt.Errorf("a version has more than %d KiB, which is too much to merge", MaxBytes>>10)
	errRevertBinary  = errors.New("a binary value can't be merged")
	errRevertCharset = errors.New("the versions have different charsets")
	errRevertSyntax  = errors.New("a merge by lines would break the file's syntax")
	errRevertLayout  = errors.New("no merge of the text changes only the revision's fields")
)

// Merge undoes the revision from before to after in current. document.Workspace.MergeRevert has the contract.
func Merge(w docmodel.Runner, before, after, current docmodel.Part) (docmodel.Part, error) {
	parts := threeway.Versions[docmodel.Part]{Before: before, After: after, Current: current}
	result := current
	// Revert the media type too, unless it has changed again since.
	if after.MediaType == current.MediaType {
		result.MediaType = before.MediaType
	}
	if err := checkMergeable(w, parts, result.MediaType); err != nil {
		return docmodel.Part{}, err
	}
	r := &fileRevert{
		workspace: w,
		parts:     parts,
		readAs:    current,
		texts: threeway.Versions[string]{
			Before: withFinalNewline(before), After: withFinalNewline(after), Current: withFinalNewline(current),
		},
	}
	if docmodel.FormatOf(current) == "" { // A later upload may have lost the media type.
		r.readAs = after
	}
	var err error
	result.Value, err = r.merge()
	if err != nil {
		return docmodel.Part{}, err
	}
	return result, nil
}

// checkMergeable refuses versions that are too large or have different charsets. The merge combines the raw
// bytes of all versions, and the result has only one media type. So each version must give the same text under
// that type as under its own.
func checkMergeable(w docmodel.Runner, parts threeway.Versions[docmodel.Part], mediaType string) error {
	for _, p := range parts.All() {
		if len(p.Value) > MaxBytes {
			return errRevertSize
		}
		if p.MediaType == mediaType {
			continue
		}
		own, ownErr := plain.ToUTF8(w, p.Value, p.MediaType)
		shared, sharedErr := plain.ToUTF8(w, p.Value, mediaType)
		if err := errors.Join(ownErr, sharedErr); err != nil {
			return err
		}
		mark := []byte("\ufeff")
		if !bytes.Equal(bytes.TrimPrefix(own, mark), bytes.TrimPrefix(shared, mark)) {
			return errRevertCharset
		}
	}
	return nil
}

// fileRevert is the state of one MergeRevert.
type fileRevert struct {
	workspace docmodel.Runner
	parts     threeway.Versions[docmodel.Part]
	// readAs has the key and the media type with which each version is parsed.
	readAs docmodel.Part
	// texts end in a newline, so that the last line needs no special case.
	texts threeway.Versions[string]
	// keepsAliases parses a YAML alias as its name instead of expanding it. Only mergeAsWritten sets it.
	keepsAliases bool
}

// merge merges by fields if all versions parse, and otherwise by lines. If fields conflict in YAML that may have
// aliases, it tries again without expanding them.
func (r *fileRevert) merge() ([]byte, error) {
	trees, err := r.parseVersions()
	if err != nil {
		return nil, err
	}
	if slices.Contains(trees.All(), nil) {
		mustParse := trees.Current != nil
		return r.mergeByLines(mustParse)
	}
	merged, conflictErr := r.mergeByFields(trees)
	if conflictErr == nil || !r.mayHaveAliases() {
		return merged, conflictErr
	}
	merged, err = r.mergeAsWritten(trees)
	if err != nil {
		return nil, conflictErr // The first error names the field as readers see it, with aliases expanded.
	}
	return merged, nil
}

func (r *fileRevert) parseVersions() (threeway.Versions[*tree.Node], error) {
	before, beforeErr := r.parse(r.parts.Before.Value)
	after, afterErr := r.parse(r.parts.After.Value)
	current, currentErr := r.parse(r.parts.Current.Value)
	return threeway.Versions[*tree.Node]{Before: before, After: after, Current: current},
		errors.Join(beforeErr, afterErr, currentErr)
}

// parse returns a text's documents as a list. It returns nil and no error if the text has no format or a syntax
// error. Other errors, such as a lack of memory, are returned and end the revert. Otherwise a busy server would
// fall back to a merge by lines, and might give a different result.
func (r *fileRevert) parse(text []byte) (*tree.Node, error) {
	part := r.readAs
	part.Value = text
	if docmodel.FormatOf(part) == "" {
		return nil, nil
	}
	file := tree.Forest{KeepsAliases: r.keepsAliases}
	err := file.Parse(r.workspace, &part, tree.UncorrectedSplit)
	if _, broken := errors.AsType[*docmodel.DecodeError](err); broken {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list := &tree.Node{Kind: tree.KindList}
	for _, doc := range file.Documents {
		list.Children = append(list.Children, doc.Root)
	}
	return list, nil
}

// mergeByLines merges the texts line by line. With mustParse, it refuses a result that doesn't parse.
func (r *fileRevert) mergeByLines(mustParse bool) ([]byte, error) {
	if slices.ContainsFunc(r.texts.All(), func(text string) bool { return strings.Contains(text, "\x00") }) {
		return nil, errRevertBinary
	}
	var text string
	// Run reserves the estimated memory while it calls the function.
	err := r.workspace.Run(r.memoryToDiff(), func() (err error) {
		text, err = threeway.MergeLines(r.texts)
		return err
	})
	if err != nil {
		return nil, err
	}
	merged := r.restoreEnding(text)
	if !mustParse {
		return merged, nil
	}
	documents, err := r.parse(merged)
	if err == nil && documents == nil {
		err = errRevertSyntax
	}
	return merged, err
}

// mergeByFields computes the fields that the result must have. Encoding those fields would lose comments and
// layout. So it tries several merges of the texts, and returns the first that parses to those fields.
func (r *fileRevert) mergeByFields(trees threeway.Versions[*tree.Node]) ([]byte, error) {
	var wanted []*tree.Node
	var lineMap threeway.LineMap
	size := r.memoryToDiff() + memoryToMatch(trees)
	err := r.workspace.Run(size, func() error {
		// A restored list item may go before or after an item that was added later. Both orders are acceptable.
		for _, fields := range []fieldRevert{{laterFirst: false}, {laterFirst: true}} {
			documents, err := fields.revertDocuments(trees)
			if err != nil {
				return err
			}
			wanted = append(wanted, documents)
		}
		lineMap = lineMapOf(trees.After, trees.Current)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, attempt := range threeway.Strategies(docmodel.FormatOf(r.readAs) == docmodel.JSON, lineMap) {
		var text string
		var ok bool
		err := r.workspace.Run(r.memoryToDiff(), func() error {
			text, ok = attempt(r.texts)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		merged := r.restoreEnding(text)
		got, err := r.parse(merged)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(wanted, func(want *tree.Node) bool { return sameValue(want, got) }) {
			return merged, nil
		}
	}
	// No merge of the texts fits. If later changes have already undone the revision's fields, the current text
	// is the result.
	undoneAlready := !sameValue(trees.Before, trees.After) && sameValue(wanted[0], trees.Current)
	if undoneAlready {
		return r.parts.Current.Value, nil
	}
	return nil, errRevertLayout
}

func memoryToMatch(trees threeway.Versions[*tree.Node]) int64 {
	return matchBytes * (trees.Before.Count() + trees.After.Count() + trees.Current.Count())
}

func (r *fileRevert) memoryToDiff() int64 {
	return tokenBytes * int64(len(r.texts.Before)+len(r.texts.After)+len(r.texts.Current))
}

// restoreEnding keeps the final newline of a merged text if the current version has one. If the revision added
// or removed that newline, restoreEnding undoes the change.
func (r *fileRevert) restoreEnding(text string) []byte {
	newline := hasFinalNewline(r.parts.Current)
	if newline == hasFinalNewline(r.parts.After) {
		newline = hasFinalNewline(r.parts.Before)
	}
	if !newline {
		text = strings.TrimSuffix(text, "\n")
	}
	return append([]byte{}, text...)
}

// hasFinalNewline reports whether a value is empty or ends in a newline.
func hasFinalNewline(p docmodel.Part) bool {
	return len(p.Value) == 0 || bytes.HasSuffix(p.Value, []byte("\n"))
}

func withFinalNewline(p docmodel.Part) string {
	if hasFinalNewline(p) {
		return string(p.Value)
	}
	return string(p.Value) + "\n"
}

func (r *fileRevert) mayHaveAliases() bool {
	hasStar := func(text string) bool { return strings.Contains(text, "*") }
	return docmodel.FormatOf(r.readAs) == docmodel.YAML && slices.ContainsFunc(r.texts.All(), hasStar)
}

// mergeAsWritten merges without expanding YAML aliases, and checks the result against the expanded versions.
//
// With aliases expanded, one change of an anchor looks like a change of every field that uses it. It then
// conflicts with each later change that adds or removes such a field.
func (r *fileRevert) mergeAsWritten(expanded threeway.Versions[*tree.Node]) ([]byte, error) {
	written := *r
	written.keepsAliases = true
	trees, err := written.parseVersions()
	if err != nil {
		return nil, err
	}
	// All versions parsed before. But << is now an ordinary name, so a second one in an object is a duplicate.
	if slices.Contains(trees.All(), nil) {
		return nil, errors.New("an object has several merge keys")
	}
	merged, err := written.mergeByFields(trees)
	if err != nil {
		return nil, err
	}
	got, err := r.parse(merged)
	if err != nil {
		return nil, err
	}
	// The result doesn't parse with its aliases expanded.
	if got == nil {
		return nil, errRevertLayout
	}
	return merged, r.workspace.Run(memoryToMatch(expanded), func() error {
		roots := threeway.Versions[*tree.Node]{
			Before:  soleRoot(expanded.Before),
			After:   soleRoot(expanded.After),
			Current: soleRoot(expanded.Current),
		}
		if !isValidExpandedRevert(roots, soleRoot(got)) {
			return errRevertLayout
		}
		return nil
	})
}

// soleRoot returns a file's only document, or else the list of its documents.
func soleRoot(documents *tree.Node) *tree.Node {
	if len(documents.Children) == 1 {
		return documents.Children[0]
	}
	return documents
}

// isValidExpandedRevert reports whether got is a correct revert of a field, with aliases expanded. A nil node
// means that the field is absent.
//
// An object that was added or removed may inherit fields from an anchor. Reverting the anchor rightly changes
// those fields, so the object's content isn't checked. Any other field must revert as it does without aliases.
func isValidExpandedRevert(v threeway.Versions[*tree.Node], got *tree.Node) bool {
	addedLater := v.Before == nil && v.After == nil
	addedByRevision := v.Before == nil && got == nil
	removedLater := v.After != nil && v.Current == nil && got == nil
	restored := v.After == nil && v.Current == nil && got != nil
	isObject := cmp.Or(v.Current, v.After, v.Before).Kind == tree.KindObject
	if isObject && (addedLater || addedByRevision || removedLater || restored) {
		return true
	}
	if got == nil || got.Kind != tree.KindObject || !allOfKind(v, tree.KindObject) {
		want, err := fieldRevert{}.revertValue("", v)
		return err == nil && sameValue(want, got)
	}
	for _, name := range namesInAny(v) {
		member := threeway.Versions[*tree.Node]{
			Before:  v.Before.Member(name),
			After:   v.After.Member(name),
			Current: v.Current.Member(name),
		}
		if !isValidExpandedRevert(member, got.Member(name)) {
			return false
		}
	}
	return true
}
