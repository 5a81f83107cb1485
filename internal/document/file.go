package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// This file merges several source files into one, such as base/app.yaml and prod/app.yaml. A file may hold
// several documents, as YAML does with "---". Later documents override earlier ones.

// MaxFileKeys is the number of keys that one render may name.
const MaxFileKeys = 8

// FileOptions configures RenderFile and RenderTree.
type FileOptions struct {
	// Format is the output format. The default is the format of the first source.
	Format Format
	// KeepCase keeps the letter case of variable names, which are otherwise upper case.
	KeepCase bool
	// Separator joins the levels of a variable's name. The default is "_".
	Separator string
	// Profile lists the active Spring profiles, separated by commas.
	Profile string
	// Explain replaces the document with JSON that lists the key of each field, with that key's revision and last
	// writer.
	Explain bool
	// OctalNumbers converts an unquoted 0755 of YAML to a number, as a YAML reader does, instead of to a string.
	OctalNumbers bool
}

var (
	validSeparator = regexp.MustCompile(`^[A-Za-z0-9_]{0,8}$`)
	validProfile   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([\pL\pN_.+@-]+(, *[\pL\pN_.+@-]+)*)?$`)
	})
)

const maxProfileBytes = 256

// Check returns an InvalidError for an option that is invalid regardless of the sources.
func (o FileOptions) Check() error {
	switch {
	case o.Format != "" && o.Format.MediaType() == "":
		return invalid("format", "%q is unknown; use json, yaml, toml, env, dotenv, env-file or properties",
			docmodel.Clip(string(o.Format)))
	case !validSeparator.MatchString(o.Separator):
		return invalid("separator", "%q can't be part of a variable's name; use up to 8 letters, digits or _, such as __", docmodel.Clip(o.Separator))
	case len(o.Profile) > maxProfileBytes || !validProfile().MatchString(o.Profile):
		return invalid("profile", "%q is not a list of names; use up to %d bytes, such as prod,eu",
			docmodel.Clip(o.Profile), maxProfileBytes)
	}
	return nil
}

// RenderFile merges files field by field, later ones over earlier ones. Objects merge,
// null deletes, and a list replaces a list. Fields keep the order in which they first appear.
//
// It returns a single source as it is stored, unless the options ask for another format
// or select among its documents. If a source is not JSON, YAML, TOML, properties or dotenv,
// or if all are encrypted, it returns the last one. It returns the same errors as Render.
func (w *Workspace) RenderFile(sources []Part, o FileOptions) (Result, error) {
	return w.newFileMerge(o).checkAndRender(sources)
}

func (w *Workspace) newFileMerge(o FileOptions) *fileMerge {
	warns := new(warnings)
	return &fileMerge{workspace: w, options: o, warnings: warns, validator: &mergeValidator{workspace: w, warnings: warns}}
}

func (f *fileMerge) checkAndRender(sources []Part) (Result, error) {
	if err := f.options.Check(); err != nil {
		return Result{}, err
	}
	if len(sources) == 0 || f.options.Format == Tree {
		return Result{}, errors.New("render: a file needs a source and a format other than tree")
	}
	return f.render(sources)
}

// fileMerge is the state of one RenderFile.
type fileMerge struct {
	tree.Forest
	workspace *Workspace
	options   FileOptions
	warnings  *warnings
	// indexedNodes counts the nodes that were indexed to resolve the names in flat sources (properties and
	// dotenv).
	indexedNodes int
	// inArchive is set if the file is one of many that RenderTree puts into a tar archive.
	inArchive bool
	// validator checks the merged file against its schemas. The files of an archive share one.
	validator *mergeValidator
	// framework is the program that will probably read the result, such as Spring Boot.
	framework framework
	// bindsLoosely is set if that program takes max-size and maxSize for one setting, as Spring Boot does.
	bindsLoosely bool
	// obsolete has the fields that reconcileSpellings removes.
	obsolete []*tree.Node
	// sourceValues has the position of each value in the sources, by normalized name. It serves to warn of a
	// value that the merge loses. sourceNameBytes is the total length of the names, and bounds the map's memory.
	sourceValues    map[string]sourcePosition
	sourceNameBytes int
	// losses has each field that a Merger reports, without its position. It is nil in a render.
	losses map[*tree.Node]LostField
	// skipsEncoding is set if the caller needs no bytes, whose encoding costs more than the merge. An explanation then
	// goes to explained.
	skipsEncoding bool
	explained     []ExplainedField
}

// render implements RenderFile. It returns the last source unchanged where it can't or needn't merge.
func (f *fileMerge) render(sources []Part) (Result, error) {
	o, last := &f.options, &sources[len(sources)-1]
	for _, source := range sources {
		f.warnings.checkLineBreaks(source)
	}
	// A source without a format, such as a certificate, has no fields to merge. The last source then replaces
	// all others.
	if at := slices.IndexFunc(sources, func(p Part) bool { return docmodel.FormatOf(p) == "" }); at >= 0 {
		if o.Format != "" {
			return Result{}, &RenderError{Keys: []string{sources[at].Key},
				Reason: fmt.Sprintf("has no fields to write as %s; omit the format, "+
					"or end its name in .json, .yaml, .toml, .properties or .env", o.Format)}
		}
		// A tree also has plain values, such as base/MODE and prod/MODE, whose override loses nothing.
		mayLoseLines := !f.inArchive || slices.ContainsFunc(sources[:len(sources)-1], hasSeveralLines)
		if len(sources) > 1 && mayLoseLines {
			f.warnings.add(last.Key, warnReplaces)
		}
		return f.storedResult(last)
	}
	// A merge of encrypted files couldn't be decrypted. So if all sources are encrypted, the render returns only the
	// last one. If some sources are plain, returning only the last would drop either the secrets or the settings. The
	// render therefore merges such sources as usual, and warns of each encrypted one.
	if lastReplacesEncrypted(sources, o.Format) {
		f.warnings.add(last.Key, warnEncryptedWhole)
		return f.storedResult(last)
	}

	sourceFormat := docmodel.FormatOf(sources[0])
	needsNoConversion := len(sources) == 1 && !o.Explain && hasOutputFormat(last.Value, sourceFormat, o.Format)
	// Only parsing shows which documents a profile drops.
	mayDropDocuments := o.Profile != "" && docmodel.HasProfiles(sourceFormat)
	if needsNoConversion && !mayDropDocuments {
		return f.storedResult(last)
	}
	if o.Format == "" {
		o.Format = sourceFormat
	}
	for i := range sources {
		if err := f.parseForRender(&sources[i]); err != nil {
			return Result{}, err
		}
	}
	f.chooseConditionRules()
	if needsNoConversion && !slices.ContainsFunc(f.Documents, tree.IsConditional) {
		// No document has a profile condition, so the profile drops nothing.
		if len(f.Documents) <= 1 {
			return f.storedResult(last)
		}
		// Several documents are merged into one, except in an archive: all its files get the same profile, even
		// those that have nothing to do with Spring Boot.
		if f.inArchive {
			return f.storedResult(last)
		}
	}

	body, err := f.mergeAndEncode(sources)
	return newResult(body, o.Format, o.Explain, f.warnings), err
}

func hasSeveralLines(p Part) bool { return bytes.IndexByte(bytes.TrimSpace(p.Value), '\n') >= 0 }

// hasOutputFormat reports whether a value in sourceFormat can be returned as it is to a reader that asks for the
// format requested, which may be empty.
func hasOutputFormat(value []byte, sourceFormat, requested Format) bool {
	if requested == "" {
		return true
	}
	if requested != sourceFormat {
		return false
	}
	if requested == JSON {
		// A reader that asks for JSON can't take comments or a byte order mark.
		return json.Valid(value) && utf8.Valid(value)
	}
	return true
}

// mergeAndEncode merges the parsed documents, warns of likely mistakes in the result, and encodes it.
func (f *fileMerge) mergeAndEncode(sources []Part) ([]byte, error) {
	f.warnOfSources(sources)

	// In a .env file, a variable may refer to earlier ones, so the order of lines matters. orderVariables returns nil
	// if no override must move to the end, and then the ordinary merge applies.
	if f.isDotenvOnly() {
		if lines := f.orderVariables(); lines != nil {
			return f.writeVariables(lines)
		}
	}

	root, err := f.mergeForFramework(&sources[0])
	if err != nil {
		return nil, err
	}

	format := f.options.Format
	if format != Dotenv { // A dotenv result copies each value with its quotes, so its meaning can't change.
		f.checkVariables(root)
	}
	isConverted := (format == JSON || format == TOML) && f.convertAmbiguousScalars(root)
	if len(sources) > 1 || isConverted {
		f.validator.isAllText = docmodel.IsFlat(format)
		if err := f.validator.checkFile(sources[0].Key, root); err != nil {
			return nil, err
		}
	}
	return f.write(root)
}

// mergeForFramework merges the parsed documents by the rules of the framework that will probably read them.
func (f *fileMerge) mergeForFramework(first *Part) (*tree.Node, error) {
	f.framework = f.guessFramework(first)
	f.sourceValues = map[string]sourcePosition{}
	root, err := f.merge(first)
	if err != nil {
		return nil, err
	}
	return root, f.applyFrameworkRules(root)
}

// warnOfSources adds the warnings that don't depend on the merge: of encrypted sources and of doubtful white space.
func (f *fileMerge) warnOfSources(sources []Part) {
	for _, source := range sources {
		f.warnings.checkEncrypted(source)
	}
	if field := f.findPastedName(); field != nil {
		f.warn(field, warnPastedName)
	}
	inSourceOrder := func(a, b *tree.Node) int { return int(a.Order - b.Order) }
	for _, variable := range slices.SortedFunc(maps.Values(f.AmbiguousSpace), inSourceOrder) {
		f.warn(variable, warnSpace)
	}
}

// isDotenvOnly reports whether all sources and the result are .env files, and no separator splits their names.
func (f *fileMerge) isDotenvOnly() bool {
	if f.options.Format != Dotenv || f.options.Separator != "" || f.options.Explain {
		return false
	}
	for _, doc := range f.Documents {
		if doc.Format != Dotenv {
			return false
		}
	}
	return true
}

// storedResult returns a source unchanged, or its explanation if the options ask for one.
func (f *fileMerge) storedResult(source *Part) (Result, error) {
	if !f.options.Explain {
		return Result{Bytes: source.Value, MediaType: source.MediaType, Warnings: f.warnings.lines()}, nil
	}
	body, err := f.explain(slices.Values([]explainedField{fieldOf("", source, false)}))
	return newResult(body, JSON, true, f.warnings), err
}

// merge merges the documents that the profile selects into one tree. If there are none, it returns an empty
// object that is attributed to first.
func (f *fileMerge) merge(first *Part) (root *tree.Node, err error) {
	active, err := f.selectDocuments()
	if err != nil {
		return nil, err
	}
	for i, doc := range active {
		// In Spring Boot, an imported file overrides the document that imports it, but not later documents or
		// environment variables. That precedence changes if later documents are merged in, or if the fields
		// become variables.
		precedenceChanges := i < len(active)-1 || f.options.Format.HasVariables()
		if imports := doc.Root.Property("spring.config.import"); len(imports) > 0 && precedenceChanges {
			f.warn(imports[0], warnImport)
		}
		// Properties and dotenv have flat names, such as a.b, which must become a tree first.
		if docmodel.IsFlat(doc.Format) {
			if err := f.nest(doc, root); err != nil {
				return nil, err
			}
		}
		if err := f.recordValues(doc); err != nil {
			return nil, err
		}
		if root == nil {
			root = doc.Root
			continue
		}
		if err := f.mergeDocument(root, doc); err != nil {
			return nil, err
		}
	}
	if root == nil {
		from := &tree.Document{Source: first, Format: docmodel.FormatOf(*first)}
		root = &tree.Node{Kind: tree.KindObject, Line: 1, From: from}
	}
	return root, nil
}

// mergeDocument merges a later document into root, in place.
func (f *fileMerge) mergeDocument(root *tree.Node, doc *tree.Document) error {
	if (root.Kind == tree.KindObject) != (doc.Root.Kind == tree.KindObject) {
		return &RenderError{
			Keys:   []string{root.From.Source.Key, doc.Source.Key},
			Reason: "can't be merged, because only one is an object; give both fields at the top",
		}
	}
	// First decide which nulls of the later document delete a field, and which stay as values.
	f.resolveNulls(root, doc.Root)
	return f.workspace.Run(doc.Root.Count()*tree.NodeBytes, func() error { return tree.Merge(root, doc.Root) })
}

// write encodes or explains the merged file.
func (f *fileMerge) write(root *tree.Node) (body []byte, err error) {
	format := f.options.Format
	var size docmodel.Size
	if err := root.Measure(format, &size, 0); err != nil {
		return nil, err
	}
	if docmodel.IsFlat(format) {
		return f.writeFlat(root, size)
	}
	if f.options.Explain {
		return f.explain(func(yield func(explainedField) bool) { explainFields(root, nil, yield) })
	}
	if f.skipsEncoding {
		return nil, nil
	}
	out := &docmodel.LimitedBuffer{}
	err = f.workspace.Run(size.MemoryToEncode(format), func() error {
		switch format {
		case JSON:
			tree.WriteJSON(out, root, 0)
			out.Add("\n")
			return nil
		case TOML:
			return tree.WriteTOML(out, root)
		}
		return tree.WriteYAML(out, root)
	})
	if out.Overflowed {
		return nil, docmodel.ErrRenderTooLarge
	}
	return out.Bytes(), err
}

// explainFields yields each scalar, list, empty object and deletion under its JSON pointer.
func explainFields(n *tree.Node, pointer []byte, yield func(explainedField) bool) bool {
	if n.Kind != tree.KindObject || (n.IsEmpty() && pointer != nil) {
		if !yield(fieldOf(string(pointer), n.From.Source, n.Kind == tree.KindDeleted)) {
			return false
		}
	}
	if n.Kind != tree.KindObject {
		return true
	}
	for _, member := range n.Children {
		if !explainFields(member, append(append(pointer, '/'), jsonpointer.Escape(member.Name)...), yield) {
			return false
		}
	}
	return true
}

// warn adds a warning with the key and line of a node.
func (f *fileMerge) warn(at *tree.Node, cause string) {
	f.warnings.addAt(at.From.Source.Key, int(at.Line), cause)
}

// parseForRender is like parse, but returns a syntax error as a *RenderError, which names the key.
func (f *fileMerge) parseForRender(source *Part) error {
	return asRenderError(source, f.parse(source))
}

// asRenderError turns a source's *DecodeError into a *RenderError.
func asRenderError(source *Part, err error) error {
	if decodeErr, ok := errors.AsType[*DecodeError](err); ok {
		reason := decodeErr.Error()
		// By convention, a remedy follows "; ". Add a general one if the reason has no remedy.
		if !strings.Contains(reason, "; ") {
			reason += "; correct the file"
		}
		return &RenderError{
			Keys:   []string{source.Key},
			Reason: fmt.Sprintf("can't be read as %s: %s", docmodel.FormatOf(*source), reason),
		}
	}
	return err
}

// parse appends the documents of a source to f.Documents. It returns a *DecodeError for a syntax error.
func (f *fileMerge) parse(source *Part) error {
	return f.workspace.trees.Parse(&f.Forest, f.workspace, source, f.splitsAt)
}
