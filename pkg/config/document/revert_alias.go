package document

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// With its aliases expanded, one change of a YAML anchor looks like a change of every field that
// uses it. It then conflicts with each later change that adds or removes such a field.

// aliasTag marks a text that is the name of an alias. No YAML tag looks like it.
const aliasTag = "*"

func (r *fileRevert) mayHaveAliases() bool {
	hasStar := func(text string) bool { return strings.Contains(text, "*") }
	return formatOf(r.readAs) == YAML && slices.ContainsFunc(r.texts.all(), hasStar)
}

// mergeAsWritten merges with each alias as a value of its own. It checks the result against the expanded versions.
func (r *fileRevert) mergeAsWritten(expanded versions[*node]) ([]byte, error) {
	written := *r
	written.keepsAliases = true
	trees, err := written.parseVersions()
	if err != nil {
		return nil, err
	}
	if slices.Contains(trees.all(), nil) {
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
	if got == nil {
		return nil, errRevertLayout
	}
	return merged, r.workspace.Run(bytesToMatch(expanded), func() error {
		if !followsAnchors(versions[*node]{soleRoot(expanded.then), soleRoot(expanded.made), soleRoot(expanded.now)}, soleRoot(got)) {
			return errRevertLayout
		}
		return nil
	})
}

// soleRoot returns a file's only document, or else the list of its documents.
func soleRoot(documents *node) *node {
	if len(documents.children) == 1 {
		return documents.children[0]
	}
	return documents
}

// followsAnchors reports whether got is the revert of an expanded field. An object that one of the
// two changes added or removed may follow its anchors. Any other field must revert as it does without aliases.
func followsAnchors(v versions[*node], got *node) bool {
	addedLater := v.then == nil && v.made == nil
	addedByRevision := v.then == nil && got == nil
	removedLater := v.made != nil && v.now == nil && got == nil
	restored := v.made == nil && v.now == nil && got != nil
	isObject := cmp.Or(v.now, v.made, v.then).kind == kindObject
	if isObject && (addedLater || addedByRevision || removedLater || restored) {
		return true
	}
	if got == nil || got.kind != kindObject || !allOfKind(v, kindObject) {
		want, err := fieldRevert{}.value("", v)
		return err == nil && sameValue(want, got)
	}
	for _, name := range namesInAny(v) {
		if !followsAnchors(versions[*node]{v.then.member(name), v.made.member(name), v.now.member(name)}, got.member(name)) {
			return false
		}
	}
	return true
}
