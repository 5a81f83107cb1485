package document

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/format/flatfile"
	"github.com/conclave-dev/conclave/internal/format/textfile"
)

// MaxFileKeys is the number of keys that one render may name.
const MaxFileKeys = 8

// FileOptions configures RenderFile and RenderTree.
type FileOptions struct {
	// Format is empty for that of the first source.
	Format Format
	// KeepCase keeps the letter case of variable names, which are otherwise upper case.
	KeepCase bool
	// Separator stands between the levels of a variable's name. The default is "_".
	Separator string
	// Profile lists the active Spring profiles, separated by commas.
	Profile string
	// Explain returns JSON with the key, revision and author of each field instead.
	Explain bool
	// Corrected is the same as a FeatureLevel of at least 6.
	Corrected bool
	// FeatureLevel applies the corrections up to that level. Below 6, a render has the bytes of
	// 0.3.0. It warns where a later correction would apply.
	FeatureLevel uint64
}

var (
	validSeparator = regexp.MustCompile(`^[A-Za-z0-9_]{0,8}$`)
	validProfile   = regexp.MustCompile(`^([\pL\pN_.+@-]+(, *[\pL\pN_.+@-]+)*)?$`)
)

const maxProfileBytes = 256

// Check returns an InvalidError for an option that no source can make valid.
func (o FileOptions) Check() error {
	switch {
	case o.Format != "" && o.Format.MediaType() == "":
		return invalid("format", "%q is unknown; use json, yaml, toml, env, dotenv, env-file or properties", clip(string(o.Format)))
	case !validSeparator.MatchString(o.Separator):
		return invalid("separator", "%q can't be part of a variable's name; use up to 8 letters, digits or _, such as __", clip(o.Separator))
	case len(o.Profile) > maxProfileBytes || !validProfile.MatchString(o.Profile):
		return invalid("profile", "%q is not a list of names; use up to %d bytes, such as prod,eu", clip(o.Profile), maxProfileBytes)
	}
	return nil
}

// RenderFile merges files field by field, later ones over earlier ones. Objects merge,
// null deletes, and a list replaces a list. Fields keep the order in which they first appear.
//
// It returns a single source as it is stored, unless the options ask for another format
// or select among its documents. If a source is not JSON, YAML, TOML, properties or dotenv,
// or if all are encrypted, it returns the last one. Its errors are those of Render.
func (w *Workspace) RenderFile(sources []Part, o FileOptions) (Result, error) {
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	if len(sources) == 0 || o.Format == Tree {
		return Result{}, errors.New("render: a file needs a source and a format other than tree")
	}
	notes := new(warnings)
	f := &fileMerge{workspace: w, options: o, notes: notes, judge: &judge{workspace: w, notes: notes}}
	return f.render(sources)
}

// fileMerge is the state of one RenderFile.
type fileMerge struct {
	workspace *Workspace
	options   FileOptions
	notes     *warnings
	// sections are the documents of all sources. They share the budget.
	sections []*section
	budget   budget
	// indexed counts the nodes that flat sources have searched.
	indexed int
	// yamlBytes is the length of all YAML scalars. An alias counts each time it is used.
	yamlBytes int
	// keepsAliases makes a YAML alias a text, and a merge key an ordinary field. Only a revert sets it.
	keepsAliases bool
	// inTree is set for a file of RenderTree, and judge is shared by its files.
	inTree bool
	judge  *judge
	reader reader
	// remembered has the sources' values by their relaxed names; see remember.
	remembered      map[string]origination
	rememberedBytes int
	// noShell is set if no shell can be the reader, because a source has CRLF or a space before "=".
	noShell bool
	// disputed has the last assignment of each name, if readers disagree on its white space.
	disputed map[string]*node
}

func (f *fileMerge) render(sources []Part) (Result, error) {
	o, last := &f.options, &sources[len(sources)-1]
	if at := slices.IndexFunc(sources, func(p Part) bool { return formatOf(p) == "" }); at >= 0 {
		if o.Format != "" {
			return Result{}, &RenderError{[]string{sources[at].Key}, fmt.Sprintf("has no fields to write as %s; omit the format, "+
				"or end its name in .json, .yaml, .toml, .properties or .env", o.Format)}
		}
		if len(sources) > 1 {
			f.notes.add(last.Key, warnReplaces)
		}
		return f.stored(last)
	}
	if lastReplacesEncrypted(sources, o.Format) && f.corrects(&node{from: &section{part: last}, line: 1}, fixEncrypted) {
		f.notes.add(last.Key, warnEncryptedWhole)
		return f.stored(last)
	}
	own := formatOf(sources[0])
	// A reader that asks for JSON can't take comments or a byte order mark.
	asStored := len(sources) == 1 && !o.Explain &&
		(o.Format == "" || o.Format == own && (own != JSON || json.Valid(last.Value) && utf8.Valid(last.Value)))
	if asStored && (o.Profile == "" || own != YAML && own != Properties) {
		return f.stored(last)
	}
	if o.Format == "" {
		o.Format = own
	}
	for i := range sources {
		if err := f.read(&sources[i]); err != nil {
			return Result{}, err
		}
	}
	f.checkConditions()
	if asStored && !slices.ContainsFunc(f.sections, isConditional) &&
		(len(f.sections) <= 1 || f.inTree && f.corrects(f.sections[1].root, fixDocuments)) {
		return f.stored(last)
	}
	body, err := f.combine(sources)
	return result(body, o.Format, o.Explain, f.notes), err
}

// combine merges and writes the sections.
func (f *fileMerge) combine(sources []Part) (_ []byte, err error) {
	o := f.options
	for _, source := range sources {
		f.notes.checkEncrypted(source)
	}
	if field := f.pastedName(); field != nil {
		f.warn(field, warnPastedName)
	}
	for _, n := range slices.SortedFunc(maps.Values(f.disputed), func(a, b *node) int { return int(a.order - b.order) }) {
		f.warn(n, warnSpace)
	}
	if o.Format == Dotenv && o.Separator == "" && !o.Explain && !slices.ContainsFunc(f.sections, func(s *section) bool { return s.format != Dotenv }) {
		if lines := f.orderVariables(); lines != nil {
			return f.writeVariables(lines)
		}
	}
	f.reader, f.remembered = f.guessReader(&sources[0]), map[string]origination{}
	root, err := f.merge(&sources[0])
	if err != nil {
		return nil, err
	}
	if len(f.sections) > 1 || f.reader == spring {
		err = f.leaves(root, func(fields []flatField) error {
			err := f.reconcile(fields)
			for i := 0; err == nil && f.reader == spring && i < len(fields); i++ {
				f.checkSpringValues(fields[i].name, fields[i].node)
			}
			return err
		})
	}
	if err == nil && len(sources) > 1 {
		err = f.judge.checkFile(sources[0].Key, root)
	}
	if err != nil {
		return nil, err
	}
	if o.Format != Dotenv { // A dotenv result keeps the spelling, and leaves the choice to its reader.
		f.checkVariables(root)
	}
	if o.Format == JSON || o.Format == TOML {
		f.checkReadings(root)
	}
	return f.write(root)
}

func (f *fileMerge) stored(source *Part) (Result, error) {
	if !f.options.Explain {
		return Result{Bytes: source.Value, MediaType: source.MediaType, Warnings: f.notes.lines()}, nil
	}
	body, err := f.workspace.explain(slices.Values([]field{fieldOf("", source, false)}))
	return result(body, JSON, true, f.notes), err
}

// read parses a source and appends its documents to the sections.
func (f *fileMerge) read(source *Part) error {
	return unreadable(source, f.parse(source))
}

// unreadable turns a source's *DecodeError into a *RenderError.
func unreadable(source *Part, err error) error {
	if refusal, ok := errors.AsType[*DecodeError](err); ok {
		reason := refusal.Error()
		if !strings.Contains(reason, "; ") {
			reason += "; correct the file"
		}
		return &RenderError{[]string{source.Key}, fmt.Sprintf("can't be read as %s: %s", formatOf(*source), reason)}
	}
	return err
}

// parse is read with a *DecodeError for a syntax error.
func (f *fileMerge) parse(source *Part) error {
	format := formatOf(*source)
	text, err := f.workspace.toUTF8(source.Value, source.MediaType)
	if err != nil {
		return err
	}
	err = f.workspace.Run(parseBytes(text, format), func() error {
		rawUTF8 := format == Properties && utf8.Valid(text) && utf8.RuneCount(text) < len(text)
		if format == Properties {
			text, _ = flatfile.FromLatin1(text)
		}
		if text, err = textfile.Decode(source.Key, text); err != nil {
			return err
		}
		p := &parser{file: f, source: source, format: format, rawUTF8: rawUTF8}
		return p.parse(text)
	})
	if encoding, ok := errors.AsType[*textfile.Error](err); ok {
		err = badLine(encoding.Line, "%s", encoding.Cause)
	} else if syntax, ok := errors.AsType[*flatfile.Error](err); ok {
		err = badLine(syntax.Line, "%v", syntax.Cause)
	} else if refusal, ok := errors.AsType[*DecodeError](err); ok {
		err = explainYAML(refusal, text)
	}
	return err
}

// merge applies the sections that the profile selects.
func (f *fileMerge) merge(first *Part) (root *node, err error) {
	active, err := f.activeSections()
	if err != nil {
		return nil, err
	}
	for i, s := range active {
		if imports := s.root.property("spring.config.import"); len(imports) > 0 && (i < len(active)-1 || f.options.Format.HasVariables()) {
			f.warn(imports[0], warnImport)
		}
		if lineFormats[s.format] != nil {
			err = f.nest(s, root)
		}
		if err == nil {
			err = f.remember(s)
		}
		switch {
		case err != nil:
		case root == nil:
			root = s.root
		case (root.kind == kindObject) != (s.root.kind == kindObject):
			return nil, &RenderError{[]string{root.from.part.Key, s.part.Key}, "can't be merged, because only one is an object; give both fields at the top"}
		default:
			f.checkNulls(root, s.root)
			err = f.workspace.Run(s.root.count()*nodeBytes, func() error { return mergeNodes(root, s.root) })
		}
		if err != nil {
			return nil, err
		}
	}
	if root == nil {
		root = &node{kind: kindObject, line: 1, from: &section{part: first, format: formatOf(*first)}}
	}
	return root, nil
}

// write encodes or explains the merged file.
func (f *fileMerge) write(root *node) (body []byte, err error) {
	format := f.options.Format
	var size extent
	if err := root.measure(format, &size, 0); err != nil {
		return nil, err
	}
	if lineFormats[format] != nil {
		return f.writeFlat(root, size)
	}
	if f.options.Explain {
		return f.workspace.explain(func(yield func(field) bool) { root.fields(nil, yield) })
	}
	out := &limitedBuffer{}
	err = f.workspace.Run(size.encodeBytes(format), func() error {
		switch format {
		case JSON:
			writeJSON(out, root, 0)
			out.add("\n")
			return nil
		case TOML:
			return writeTOML(out, root)
		}
		return writeYAML(out, root)
	})
	if out.full {
		return nil, errRenderTooLarge
	}
	return out.Bytes(), err
}

// add appends text. The caller checks full at the end.
func (b *limitedBuffer) add(texts ...string) {
	for _, text := range texts {
		b.full = b.full || b.Len()+len(text) > MaxRenderBytes
		if !b.full {
			b.WriteString(text)
		}
	}
}

// fields yields each scalar, list, empty object and deletion under its JSON pointer.
func (n *node) fields(pointer []byte, yield func(field) bool) bool {
	if n.kind != kindObject || n.isEmpty() && pointer != nil {
		if !yield(fieldOf(string(pointer), n.from.part, n.kind == kindDeleted)) {
			return false
		}
	}
	if n.kind != kindObject {
		return true
	}
	for _, member := range n.children {
		if !member.fields(append(append(pointer, '/'), pointerEscapes.Replace(member.name)...), yield) {
			return false
		}
	}
	return true
}
