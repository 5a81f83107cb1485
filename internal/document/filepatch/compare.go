package filepatch

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// This file compares one file between two environments. On each side, the file's sources are its values in that
// environment's layers, base first: for app.yaml, they may be base/app.yaml and prod/app.yaml.

// Difference is the difference of one merged file. It has names and values, so the caller hides it if a source is
// sensitive.
type Difference struct {
	Fields []FieldDifference
	// Before and After replace Fields for a file that has no fields. A side without sources is nil.
	Before, After *document.Part
}

// maxCachedBytes limits the sources whose trees a Comparer keeps. A tree takes some tens of times their memory.
const maxCachedBytes = 4 << 20

// treeBytesPerMark is the size that a field counts against maxCachedBytes.
const treeBytesPerMark = 32

// Comparer compares merged files. It merges and parses each list of sources once, however often it compares that
// list. The zero value is ready. It is not safe for concurrent use.
type Comparer struct {
	// Profile lists the active Spring profiles. It must not change after the first comparison.
	Profile string
	// Workspace, if set, reserves the memory of the comparisons, as a node must. Files with too many fields are then
	// compared as whole values.
	Workspace *document.Workspace
	// ownWorkspace stands in for a nil Workspace. It parses a base once for both sides.
	ownWorkspace *document.Workspace
	// sides is keyed by the hash of the sources, whose values have cachedBytes in all.
	sides       map[[sha256.Size]byte]*side
	cachedBytes int
}

// side is the result of merging a list of sources.
type side struct {
	// file is the merge in the sources' own format. It lacks its value if isUnwritten is set.
	file        *document.Part
	isUnwritten bool
	// tree is nil unless the sources merge into a JSON object or list.
	tree *node
	err  error
}

func (c *Comparer) sideOf(sources []document.Part) *side {
	hash, size := sha256.New(), 0
	for _, source := range sources {
		_, _ = fmt.Fprintf(hash, "%q %q %d\n", source.Key, source.MediaType, len(source.Value))
		_, _ = hash.Write(source.Value)
		size += len(source.Key) + len(source.Value)
	}
	key := [sha256.Size]byte(hash.Sum(nil))
	if cached := c.sides[key]; cached != nil {
		return cached
	}

	merged, text := c.merge(sources)
	if c.Workspace != nil { // Aliases can make the result far larger than its sources.
		size += len(text) + treeBytesPerMark*countMarks(text)
	}
	if c.sides == nil || c.cachedBytes+size > maxCachedBytes {
		c.sides = map[[sha256.Size]byte]*side{}
		c.cachedBytes = 0
	}
	c.sides[key] = merged
	c.cachedBytes += size
	return merged
}

// merge returns the side of some sources, and a text that shows its size.
func (c *Comparer) merge(sources []document.Part) (_ *side, text []byte) {
	if len(sources) == 0 {
		return &side{tree: &node{kind: kindObject}}, nil
	}
	merged := &side{}
	merged.tree, text = c.mergedTree(sources)
	// Writing YAML and reading it again costs more than all the rest, and shows only the ambiguous values.
	mayHaveSpellings := merged.tree != nil && slices.ContainsFunc(sources, func(source document.Part) bool {
		return document.IsEncrypted(source.Value) || !c.workspace().IsUnambiguousYAML(source)
	})
	if merged.tree != nil && !mayHaveSpellings && len(sources) > 1 {
		merged.file = &document.Part{Key: sources[len(sources)-1].Key, MediaType: document.YAML.MediaType()}
		merged.isUnwritten = true
		return merged, text
	}
	if merged.file, merged.err = c.mergedFile(sources); merged.err != nil {
		return &side{err: merged.err}, nil
	}
	if mayHaveSpellings && c.addSpellings(merged.tree, *merged.file) != nil {
		merged.tree = nil
	}
	return merged, merged.file.Value
}

// Compare merges the sources of each side, and compares the results: field by field if JSON can hold both,
// and otherwise as whole values. It returns nil if they are equal. If a side can't be merged, it returns an error
// that names no field.
func (c *Comparer) Compare(from, to []document.Part) (*Difference, error) {
	if slices.EqualFunc(from, to, EqualContent) {
		return nil, nil
	}
	oldSide, newSide := c.sideOf(from), c.sideOf(to)
	if err := errors.Join(oldSide.err, newSide.err); err != nil {
		return nil, err
	}
	before, after := oldSide.file, newSide.file
	onBothSides := before != nil && after != nil

	oldTree, newTree := oldSide.tree, newSide.tree
	if oldTree == nil || newTree == nil || oldTree.kind != newTree.kind {
		return c.compareWholeFiles(oldSide, newSide, from, to)
	}
	comparison := &fieldComparison{isDotenv: document.FileFormat(*cmp.Or(after, before)) == document.Dotenv}
	comparison.compare("", "", oldTree, newTree)
	if onBothSides {
		comparison.compareTraits(*before, *after)
		comparison.compareTypes(from, to)
	}
	if onBothSides && len(comparison.fields) == 0 {
		return nil, nil
	}
	return &Difference{Fields: comparison.fields}, nil
}

// compareWholeFiles is Compare for sides whose fields can't be compared.
func (c *Comparer) compareWholeFiles(oldSide, newSide *side, from, to []document.Part) (*Difference, error) {
	written := func(s *side, sources []document.Part) (*document.Part, error) {
		if s.isUnwritten {
			return c.mergedFile(sources)
		}
		return s.file, nil
	}
	before, oldErr := written(oldSide, from)
	after, newErr := written(newSide, to)
	if err := errors.Join(oldErr, newErr); err != nil {
		return nil, err
	}
	if before != nil && after != nil && EqualContent(*before, *after) {
		return nil, nil
	}
	return &Difference{Before: before, After: after}, nil
}

// EqualContent reports whether two files have the same media type and value.
func EqualContent(a, b document.Part) bool {
	return a.MediaType == b.MediaType && bytes.Equal(a.Value, b.Value)
}

func (c *Comparer) workspace() *document.Workspace {
	if c.Workspace == nil && c.ownWorkspace == nil {
		c.ownWorkspace = document.NewCachingWorkspace(2 * document.MaxFileKeys)
	}
	return cmp.Or(c.Workspace, c.ownWorkspace)
}

// mergedFile merges sources in their own format.
func (c *Comparer) mergedFile(sources []document.Part) (*document.Part, error) {
	merged, err := c.workspace().RenderFile(sources, document.FileOptions{Profile: c.Profile})
	if conflict, ok := errors.AsType[*document.RenderError](err); ok {
		return nil, conflict.WithoutNames()
	}
	return &document.Part{Key: sources[len(sources)-1].Key, MediaType: merged.MediaType, Value: merged.Bytes}, err
}

// mergedTree returns the tree and the text of a merge as JSON, or nil unless the merge is an object or a list.
func (c *Comparer) mergedTree(sources []document.Part) (root *node, text []byte) {
	converted, err := c.workspace().RenderFile(sources, document.FileOptions{Format: document.JSON, Profile: c.Profile})
	if err != nil || (c.Workspace != nil && countMarks(converted.Bytes) > maxMarks) {
		return nil, nil
	}
	err = c.workspace().Run(memoryToParse(converted.Bytes, document.JSON), func() (err error) {
		root, err = parseStrictJSON(converted.Bytes)
		if err == nil && c.Workspace != nil && !fitsWhenWritten(root, 0) {
			return errTooManyFields
		}
		return err
	})
	if err != nil || !root.isCollection() {
		return nil, nil
	}
	return root, converted.Bytes
}

// addSpellings copies the spellings of a merged file to its tree. It fails if it gets no memory.
func (c *Comparer) addSpellings(root *node, merged document.Part) error {
	return c.workspace().Run(memoryToParse(merged.Value, document.FileFormat(merged)), func() error {
		spellings := spellingsOf(merged)
		root.walk("", func(pointer string, n *node) {
			if !n.isCollection() {
				n.spelling = spellings[pointer]
			}
		})
		return nil
	})
}

// compareTraits adds a note if two files differ in a way that concerns all their fields.
func (c *fieldComparison) compareTraits(old, next document.Part) {
	before, after := describeTraits(old), describeTraits(next)
	if before != after {
		c.fields = append(c.fields, FieldDifference{Note: fmt.Sprintf("the file is %s, was %s", after, before)})
	}
}

// compareTypes adds a note for each source that gains or loses a JSON or YAML media type. The merged file goes by the
// name then, but a render of the folder has an untyped file as a string.
func (c *fieldComparison) compareTypes(from, to []document.Part) {
	isUntyped := func(source document.Part) bool { return textfile.SyntaxOf(source.MediaType) == textfile.Other }
	for _, next := range to {
		at := slices.IndexFunc(from, func(old document.Part) bool { return old.Key == next.Key })
		if at >= 0 && isUntyped(from[at]) != isUntyped(next) {
			note := fmt.Sprintf("the media type of %s is %s, was %s", next.Key, next.MediaType, from[at].MediaType)
			c.fields = slices.Insert(c.fields, 0, FieldDifference{Note: note})
		}
	}
}

// describeTraits returns a file's format, and what else changes how programs read it.
func describeTraits(file document.Part) string {
	format := document.FileFormat(file)
	traits := []string{string(format)}
	add := func(applies bool, trait string) {
		if applies {
			traits = append(traits, trait)
		}
	}
	encoding := textfile.WideEncoding(file.Value)
	add(encoding != "", "in "+encoding)
	add(bytes.HasPrefix(file.Value, []byte("\ufeff")), "with a byte order mark")
	switch format {
	case document.Dotenv:
		add(bytes.Contains(file.Value, []byte("\r\n")), "with CRLF")
		add(strings.Contains("\n"+string(file.Value), "\nexport "), "with export")
	case document.Properties:
		add(document.LabelOf(file).Encoding(file.Value) == textfile.Latin1, "in ISO 8859-1")
		add(hasUnescapedUTF8(file.Value), "with unescaped UTF-8")
	}
	return strings.Join(traits, " ")
}

// hasUnescapedUTF8 reports whether properties have characters outside comments that Java may read as ISO 8859-1.
func hasUnescapedUTF8(text []byte) bool {
	for line := range bytes.Lines(text) {
		line = bytes.TrimLeft(line, " \t\ufeff")
		if utf8.RuneCount(line) < len(line) && line[0] != '#' && line[0] != '!' {
			return true
		}
	}
	return false
}
