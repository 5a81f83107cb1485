package filepatch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/internal/listmatch"
)

// patchNested patches a JSON, YAML or TOML file. It computes the wanted value of each document, edits the text
// where that differs from the old value, and parses the result again.
func patchNested(
	text string, frame frame, part document.Part, patch *node,
) (patched string, warnings []string, _ error) {
	file, err := parseNested(text, part)
	if err != nil {
		return "", nil, err
	}
	file.limitsResult = patch.contains(func(n *node) bool { return n.isCopied })
	wanted, err := file.wantedRoots(patch)
	if err != nil {
		return "", nil, err
	}
	if slices.Equal(wanted, file.roots) {
		return text, file.warnings, nil
	}
	// Some TOML parsers keep a CRLF inside a string.
	spansLines := file.format != document.TOML || frame.lineBreak == "\n"
	patched, err = file.rewrite(wanted, spansLines)
	// A new YAML block scalar would swallow an indented comment below it, and needs a final newline.
	if err != nil && file.format == document.YAML {
		patched, err = file.rewrite(wanted, false)
	}
	return patched, file.warnings, err
}

// rewrite returns the file's text with the wanted documents. spansLines lets a new string span several lines.
func (f *nestedFile) rewrite(wanted []*node, spansLines bool) (string, error) {
	e := &editor{source: f.source, format: f.format, spansLines: spansLines}
	e.text = withFinalNewline(f.text)
	e.style = e.detectStyle(f.roots)
	for i, root := range f.roots {
		if err := e.setRoot(root, wanted[i]); err != nil {
			return "", err
		}
	}
	patched, err := applyEdits(f.text, e.edits)
	if err != nil {
		return "", err
	}
	if f.limitsResult && (len(patched) > 2*MaxCopyBytes || countMarks([]byte(patched)) > maxMarks) {
		return "", errTooManyFields
	}
	roots, err := parseRoots(patched, f.format)
	if err != nil || !slices.EqualFunc(wanted, roots, equalValues) {
		return "", cmp.Or(e.sharingErr, errUnverified)
	}
	return patched, nil
}

// editor collects the edits that give a file of a nested format new values.
type editor struct {
	source
	format     document.Format
	style      style
	spansLines bool
	edits      []edit
	// sharingErr names the first changed field that a YAML alias may share. It explains a failed verification.
	sharingErr error
}

func (e *editor) replace(start, end int, text string) {
	e.edits = append(e.edits, edit{start: start, end: end, text: text})
}

func (e *editor) insert(offset int, text string) { e.replace(offset, offset, text) }

// removeLines removes the whole lines from the one that holds start to the one that holds end.
func (e *editor) removeLines(start, end int) { e.replace(e.lineStart(start), e.nextLine(end), "") }

// step says what happens to an entry of a collection. old is nil for an insertion, and want for a removal.
type step struct{ old, want *entry }

func (s step) isKept() bool { return s.old != nil && s.want != nil }

// setRoot gives a document a new value.
func (e *editor) setRoot(root, want *node) error {
	switch {
	case equalValues(root, want) && !root.isMissing():
	case e.canEditEntries(root, want):
		return e.editEntries(nil, root, want)
	case e.format == document.YAML:
		e.replaceYAMLRoot(root, want)
	case root.isMissing():
		e.insert(len(e.text), e.formatJSON(want, "", false)+"\n")
	default:
		e.replace(root.start, root.end, e.formatJSON(want, "", e.style.isMultiline))
	}
	return nil
}

// canEditEntries reports whether a collection can get a new value through edits of single entries.
func (e *editor) canEditEntries(old, want *node) bool {
	if old.kind != want.kind || old.tag != want.tag {
		return false
	}
	switch old.layout {
	case layoutBrackets:
		// An empty collection is rewritten, so that it gets no stray lines. That would lose its comments.
		return (!old.isEmpty() && !want.isEmpty()) || e.hasComments(old)
	case layoutBlock:
		return !want.isEmpty()
	case layoutTable:
		return !want.isEmpty() || old.table.hasHeader
	case layoutTableList:
		return isTableList(want)
	}
	return false
}

// editEntries changes, removes and inserts the entries of a collection. path leads to the collection, or to the
// outermost list around it.
func (e *editor) editEntries(path []string, old, want *node) error {
	var steps []step
	if old.kind == kindList {
		steps = e.itemSteps(old, want)
	} else {
		if lost := lostInheritance(old, want); lost != nil {
			return e.sharedError(append(slices.Clip(path), lost.name), lost.start)
		}
		steps = e.memberSteps(old, want)
	}
	for _, s := range steps {
		if s.old == nil || s.old == s.want {
			continue
		}
		field := path
		if old.kind == kindObject {
			field = append(slices.Clip(path), s.old.name)
		}
		if s.want == nil {
			e.noteSharing(field, old, s.old)
		} else if err := e.setValue(field, old, s.old, s.want.value); err != nil {
			return err
		}
	}
	switch old.layout {
	case layoutBrackets:
		e.rearrangeBrackets(old, steps)
	case layoutBlock:
		e.rearrangeBlock(old, steps)
	case layoutTable:
		e.rearrangeTable(old, steps)
	default:
		e.rearrangeTableList(old, steps)
	}
	return nil
}

// memberSteps returns the steps for an object. New members come last.
func (e *editor) memberSteps(old, want *node) []step {
	var steps []step
	isKept := make(map[string]bool, len(old.written))
	for _, member := range old.written {
		s := step{old: member, want: want.byName[member.name]}
		isMergeKey := old.byName[member.name] != member
		if isMergeKey {
			s.want = member
		} else if s.want != nil && !e.fitsInPlace(old, member, s.want.value) {
			s.want = nil
		}
		isKept[member.name] = s.want != nil
		steps = append(steps, s)
	}
	for _, member := range want.entries {
		previous := old.byName[member.name]
		staysInherited := previous != nil && previous.isInherited && equalValues(previous.value, member.value)
		if !isKept[member.name] && !staysInherited {
			steps = append(steps, step{want: member})
		}
	}
	return steps
}

// itemSteps returns the steps for a list. The items that remain keep their text and their comments.
func (e *editor) itemSteps(old, want *node) []step {
	var steps []step
	next := 0 // the first old item without a step
	removeUpTo := func(end int) {
		for ; next < end; next++ {
			steps = append(steps, step{old: old.entries[next]})
		}
	}
	oldItems, wantedItems := old.describeItems((*node).itemName), want.describeItems((*node).itemName)
	for _, pair := range listmatch.Match(oldItems, wantedItems) {
		if pair.New == listmatch.Absent {
			removeUpTo(pair.Old + 1)
			continue
		}
		s := step{want: want.entries[pair.New]}
		stays := pair.Old != listmatch.Absent && !pair.Moved
		if stays && e.fitsInPlace(old, old.entries[pair.Old], s.want.value) {
			removeUpTo(pair.Old)
			s.old = old.entries[pair.Old]
			next++
		} else if stays {
			removeUpTo(pair.Old + 1)
		}
		steps = append(steps, s)
	}
	removeUpTo(len(old.entries))
	return steps
}

// fitsInPlace reports whether an entry can get a value where it is. Otherwise it is removed and written again.
func (e *editor) fitsInPlace(parent *node, at *entry, want *node) bool {
	old := at.value
	switch {
	case equalValues(old, want):
		return true
	case old.layout == layoutTable, old.layout == layoutTableList:
		return e.canEditEntries(old, want)
	case parent.kind != kindList || e.format != document.YAML:
		return true
	case !old.isCollection() && !want.isCollection():
		return true
	case !e.canEditEntries(old, want), lostInheritance(old, want) != nil:
		return false
	}
	// The first entry of an indented item shares its line with the dash, so it must stay the first.
	return old.layout != layoutBlock || (old.kind == kindObject && want.member(old.written[0].name) != nil)
}

// setValue gives an entry of parent a new value.
func (e *editor) setValue(path []string, parent *node, at *entry, want *node) error {
	old := at.value
	switch {
	case equalValues(old, want):
		return nil
	case e.canEditEntries(old, want):
		if old.isAliased {
			e.noteSharing(path, parent, at)
		}
		return e.editEntries(path, old, want)
	// The tag says how to read the value, as in !vault, and may not suit the new one.
	case old.tag != "":
		return change{path: path}.wrap(fmt.Errorf("has a tag at line %d", e.lineNumber(at.start)))
	// Writing a changed copy would silently cut the other members off from the anchor.
	case old.layout == layoutAlias && old.kind == kindObject && want.kind == kindObject:
		return e.sharedError(path, at.start)
	}
	e.noteSharing(path, parent, at)
	if parent.layout == layoutBlock {
		e.replaceInBlock(at, want)
	} else {
		e.replaceInline(at, want)
	}
	return nil
}

// lostInheritance returns a member from a merge key that want removes, or that is an object and changes. Neither
// can be written without dropping the merge key, or copying from the anchor.
func lostInheritance(old, want *node) *entry {
	for _, member := range old.entries {
		if !member.isInherited {
			continue
		}
		value := want.member(member.name)
		if value == nil || (value.kind == kindObject && !equalValues(member.value, value)) {
			return member
		}
	}
	return nil
}

// noteSharing sets sharingErr if a changed entry has an anchor in use, or may override an inherited member.
func (e *editor) noteSharing(path []string, parent *node, at *entry) {
	if e.sharingErr != nil || e.format != document.YAML {
		return
	}
	hasMergeKey := len(parent.written) != len(parent.entries)
	if hasMergeKey || at.value.contains(func(n *node) bool { return n.isAliased }) {
		e.sharingErr = e.sharedError(path, at.start)
	}
}

func (e *editor) sharedError(path []string, offset int) error {
	return change{path: path}.wrap(fmt.Errorf("shares its value at line %d with another field, through an alias",
		e.lineNumber(offset)))
}
