package document

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// MaxRevertBytes limits each version of a file that Revert merges.
	MaxRevertBytes = 256 << 10
	// pieceBytes is the memory of one piece of text during a merge. A piece may be one byte.
	pieceBytes = 192
	// matchBytes is the memory of one node while the items of lists are matched.
	matchBytes = 2 * nodeBytes
)

// A revert works on three versions of a file: then is the one before the revision, made is
// what the revision wrote, and now is the current one.
type versions[T any] struct{ then, made, now T }

func (v versions[T]) all() []T { return []T{v.then, v.made, v.now} }

var (
	errRevertSize    = fmt.Errorf("a version has more than %d KiB, which is too much to merge", MaxRevertBytes>>10)
	errRevertBinary  = errors.New("a binary value can't be merged")
	errRevertCharset = errors.New("the versions have different charsets")
	errRevertSyntax  = errors.New("a merge by lines would break the file's syntax")
	errRevertLayout  = errors.New("no merge of the text changes only the revision's fields")
)

// Revert returns the value of MergeRevert's result, or nil if that fails.
func (w *Workspace) Revert(then, made, now Part) (merged []byte) {
	result, err := w.MergeRevert(then, made, now)
	if err != nil {
		return nil
	}
	return result.Value
}

// MergeRevert merges three ways: it takes the change from then to made out of now, and keeps
// now's other changes, comments and layout. An error says why it can't. It names a field or
// a line of now, and quotes no value.
//
// If all versions parse, exactly the change's fields go back. An item of a list is found by
// its content or its name, never by its position. Other texts merge by lines, and the result
// must parse if now does.
func (w *Workspace) MergeRevert(then, made, now Part) (Part, error) {
	parts := versions[Part]{then, made, now}
	result := now
	if made.MediaType == now.MediaType {
		result.MediaType = then.MediaType
	}
	if err := w.checkMergeable(parts, result.MediaType); err != nil {
		return Part{}, err
	}
	r := &fileRevert{
		workspace: w,
		parts:     parts,
		readAs:    now,
		texts:     versions[string]{withFinalNewline(then), withFinalNewline(made), withFinalNewline(now)},
	}
	if formatOf(now) == "" { // A later upload may have lost the media type.
		r.readAs = made
	}
	var err error
	result.Value, err = r.merge()
	if err != nil {
		return Part{}, err
	}
	return result, nil
}

// checkMergeable refuses versions whose bytes can't stand together in a text of one media type.
func (w *Workspace) checkMergeable(parts versions[Part], mediaType string) error {
	for _, p := range parts.all() {
		if len(p.Value) > MaxRevertBytes {
			return errRevertSize
		}
		if p.MediaType == mediaType {
			continue
		}
		own, ownErr := w.toUTF8(p.Value, p.MediaType)
		shared, sharedErr := w.toUTF8(p.Value, mediaType)
		if err := errors.Join(ownErr, sharedErr); err != nil {
			return err
		}
		mark := []byte(utf8Mark)
		if !bytes.Equal(bytes.TrimPrefix(own, mark), bytes.TrimPrefix(shared, mark)) {
			return errRevertCharset
		}
	}
	return nil
}

// fileRevert is the state of one MergeRevert.
type fileRevert struct {
	workspace *Workspace
	parts     versions[Part]
	// readAs has the key and the media type with which each version is parsed.
	readAs Part
	// texts end in a newline, so that the last line is like any other.
	texts versions[string]
	// keepsAliases is set within mergeAsWritten.
	keepsAliases bool
}

func (r *fileRevert) merge() ([]byte, error) {
	trees, err := r.parseVersions()
	if err != nil {
		return nil, err
	}
	if slices.Contains(trees.all(), nil) {
		return r.mergeByLines(trees.now != nil)
	}
	merged, refusal := r.mergeByFields(trees)
	if refusal == nil || !r.mayHaveAliases() {
		return merged, refusal
	}
	merged, err = r.mergeAsWritten(trees)
	if err != nil {
		return nil, refusal // It names the field as readers see it.
	}
	return merged, nil
}

func (r *fileRevert) parseVersions() (versions[*node], error) {
	then, thenErr := r.parse(r.parts.then.Value)
	made, madeErr := r.parse(r.parts.made.Value)
	now, nowErr := r.parse(r.parts.now.Value)
	return versions[*node]{then, made, now}, errors.Join(thenErr, madeErr, nowErr)
}

// parse returns a text's documents as a list, or nil if it has no format or a syntax error.
// Any other error must end the revert: a node that lacks memory must not merge by lines instead.
func (r *fileRevert) parse(text []byte) (*node, error) {
	part := r.readAs
	part.Value = text
	if formatOf(part) == "" {
		return nil, nil
	}
	file := r.workspace.newFile()
	file.keepsAliases = r.keepsAliases
	err := file.parse(&part)
	if _, broken := errors.AsType[*DecodeError](err); broken {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list := &node{kind: kindList}
	for _, s := range file.sections {
		list.children = append(list.children, s.root)
	}
	return list, nil
}

func (r *fileRevert) mergeByLines(mustParse bool) ([]byte, error) {
	if slices.ContainsFunc(r.texts.all(), func(text string) bool { return strings.Contains(text, "\x00") }) {
		return nil, errRevertBinary
	}
	var text string
	err := r.workspace.Run(r.textBytes(), func() (err error) {
		text, err = mergeLines(r.texts)
		return err
	})
	if err != nil {
		return nil, err
	}
	merged := r.finish(text)
	if !mustParse {
		return merged, nil
	}
	documents, err := r.parse(merged)
	if err == nil && documents == nil {
		err = errRevertSyntax
	}
	return merged, err
}

// mergeByFields computes the fields that the result must have. Writing them out would lose
// comments and layout, so it returns the first merge of the texts that has those fields.
func (r *fileRevert) mergeByFields(trees versions[*node]) ([]byte, error) {
	var wanted []*node
	var places linePlaces
	size := r.textBytes() + bytesToMatch(trees)
	err := r.workspace.Run(size, func() error {
		for _, fields := range []fieldRevert{{laterFirst: false}, {laterFirst: true}} {
			documents, err := fields.documents(trees)
			if err != nil {
				return err
			}
			wanted = append(wanted, documents)
		}
		places = placesOf(trees.made, trees.now)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, attempt := range textMerges(formatOf(r.readAs), places) {
		var text string
		var merges bool
		err := r.workspace.Run(r.textBytes(), func() error {
			text, merges = attempt(r.texts)
			return nil
		})
		if err != nil {
			return nil, err
		}
		if !merges {
			continue
		}
		merged := r.finish(text)
		got, err := r.parse(merged)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(wanted, func(want *node) bool { return sameValue(want, got) }) {
			return merged, nil
		}
	}
	undoneAlready := !sameValue(trees.then, trees.made) && sameValue(wanted[0], trees.now)
	if undoneAlready {
		return r.parts.now.Value, nil
	}
	return nil, errRevertLayout
}

func bytesToMatch(trees versions[*node]) int64 {
	return matchBytes * (trees.then.count() + trees.made.count() + trees.now.count())
}

func (r *fileRevert) textBytes() int64 {
	return pieceBytes * int64(len(r.texts.then)+len(r.texts.made)+len(r.texts.now))
}

// finish gives a merged text the ending of now, unless the revision made that ending.
func (r *fileRevert) finish(text string) []byte {
	newline := hasFinalNewline(r.parts.now)
	if newline == hasFinalNewline(r.parts.made) {
		newline = hasFinalNewline(r.parts.then)
	}
	if !newline {
		text = strings.TrimSuffix(text, "\n")
	}
	return append([]byte{}, text...)
}

// hasFinalNewline is true of an empty value too, which has no unfinished line.
func hasFinalNewline(p Part) bool { return len(p.Value) == 0 || bytes.HasSuffix(p.Value, []byte("\n")) }

func withFinalNewline(p Part) string {
	if hasFinalNewline(p) {
		return string(p.Value)
	}
	return string(p.Value) + "\n"
}
