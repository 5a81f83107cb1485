package document

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// Frameworks such as Spring Boot merge configuration files by their own rules. This file finds the fields where
// a program would read the merged file differently from the separate source files. For example, merging hosts:
// [c] over hosts: [a, b] gives [c], but .NET merges lists by index and would see [c, b].

// These warnings say that a framework would read the merged file differently from the separate sources.
// test/e2e/frameworks checks them against the real frameworks.
const (
	unmerged           = ", or deliver the files unmerged"
	warnSpellings      = "another source spells this field differently, so both stay; spell and nest it alike in all sources"
	warnItems          = "another source writes this list differently, so items of both stay; write it as one list in all sources"
	warnSpringKeeps    = "a later source removes this field, which Spring Boot would keep; override it with a value" + unmerged
	warnIndexKeeps     = "a later source removes this field or item, which .NET and Quarkus would keep; override every item" + unmerged
	warnChartDefault   = "the result lacks this null, so Helm would use the chart's default; put the null into the first source" + unmerged
	warnProfileLine    = "Quarkus prefers this %profile field to the one in a later source; override it with the same prefix" + unmerged
	warnImport         = "the import gets another rank in the result; move it to the last document of a file" + unmerged
	warnAddedName      = "this adds a profile that no condition or key mentions; add its file to key, or its name to profile"
	warnOneDocument    = "the documents of this file become one; read it from one layer without profile and format, or split it"
	warnUnknownProfile = "only the program can resolve the name of this profile; name it in profile"
	warnLatin1         = `Spring Boot reads properties as ISO 8859-1, but this value was read as UTF-8; write its characters as \u00e9`
	warnScalar         = "Spring Boot respells a YAML value such as 0755, 1.10 or yes, but not a property; quote it, or write it as 493, 1.1 or true"
	warnUnbound        = "Spring Boot can't restore this name from a variable; use the format properties"
)

// framework identifies the program that will read a merged file. A merge follows its rules, or warns where it
// doesn't.
type framework uint8

const (
	unknownFramework framework = iota
	spring
	quarkus
	dotnet
	helm
)

// guessFramework guesses the framework from the first source's name, the top-level fields and the profile.
func (f *fileMerge) guessFramework(first *Part) framework {
	format := docmodel.FormatOf(*first)
	name := strings.ToLower(path.Base(first.Key))
	// A profile suggests Spring Boot rather than Helm. But all files of an archive get the same profile, so there it
	// doesn't rule out Helm.
	mayBeHelm := f.options.Profile == "" || f.inArchive
	switch {
	case format == JSON && strings.HasPrefix(name, "appsettings"):
		return dotnet
	case format == YAML && strings.HasPrefix(name, "values") && mayBeHelm:
		return helm
	case format != YAML && format != Properties:
		return unknownFramework
	}
	for _, doc := range f.Documents {
		if slices.ContainsFunc(doc.Root.Children, isQuarkusField) {
			return quarkus
		}
	}
	if f.options.Profile != "" {
		return spring
	}
	return unknownFramework
}

// isQuarkusField reports whether a top-level field configures Quarkus, or has a profile prefix such as %prod.
func isQuarkusField(n *tree.Node) bool {
	return n.Name == "quarkus" || strings.HasPrefix(n.Name, "quarkus.") || strings.HasPrefix(n.Name, "%")
}

// applyFrameworkRules runs after the merge. Where the framework would read root differently from the sources, it
// adjusts root or warns.
func (f *fileMerge) applyFrameworkRules(root *tree.Node) error {
	// A single document overrides nothing. Spring Boot's values still need checking, because a change of format can
	// alter them.
	if len(f.Documents) <= 1 && f.framework != spring {
		return nil
	}
	return f.withLeaves(root, func(fields []flatField) error {
		if err := f.reconcileSpellings(root, fields); err != nil {
			return err
		}
		f.checkLostValues()
		if f.framework == quarkus {
			f.checkProfileLines(fields)
		}
		if f.framework == spring {
			for _, field := range fields {
				f.checkSpringValues(field.name, field.Node)
			}
		}
		return nil
	})
}

// withLeaves flattens root into fields with property names, such as db.hosts[0], and passes them to use while
// their memory is reserved. Quarkus and .NET merge lists by index, so for them each item is a field. Otherwise a
// list is one field.
func (f *fileMerge) withLeaves(root *tree.Node, use func([]flatField) error) error {
	return f.workspace.Run(memoryToFlatten(root, 0), func() error {
		list := flattener{expandsLists: f.framework == quarkus || f.framework == dotnet}
		list.add("", root)
		if list.nameBytes > MaxRenderBytes {
			f.warnings.add(root.From.Source.Key, "has names that are too long to compare across sources; shorten them")
			return nil
		}
		return use(list.fields)
	})
}

// recordValues adds a document's values to sourceValues, before the merge can overwrite them. Spring Boot,
// Quarkus and .NET look each name up in all files, so they keep values that a merge drops, such as the fields of
// an object that a later null deletes. checkLostValues warns of those values afterwards.
func (f *fileMerge) recordValues(doc *tree.Document) error {
	if f.framework == unknownFramework || f.framework == helm {
		return nil
	}
	return f.withLeaves(doc.Root, func(fields []flatField) error {
		for _, field := range fields {
			f.sourceNameBytes += len(field.name)
			if f.sourceNameBytes > MaxRenderBytes {
				continue // The map has used up its memory.
			}
			name := f.relaxedName(field)
			isEmptyList := field.Kind == tree.KindList && len(field.Children) == 0
			switch {
			case field.Kind == tree.KindNull && f.framework == dotnet:
				// In .NET, a null hides the earlier value too, so the merge loses nothing.
				delete(f.sourceValues, name)
			case field.Kind == tree.KindNull, field.Kind == tree.KindDeleted, isEmptyList:
				// The field has no value that could be lost.
			default:
				f.sourceValues[name] = sourcePosition{from: field.From, line: field.Line, order: field.Order}
			}
		}
		return nil
	})
}

// sourcePosition is the position of a value in its source.
type sourcePosition struct {
	from        *tree.Document
	line, order int32
}

// checkLostValues warns of the first value that the result lacks. reconcileSpellings has removed the surviving values
// from sourceValues.
func (f *fileMerge) checkLostValues() {
	var first sourcePosition
	for _, lost := range f.sourceValues {
		if first.from == nil || lost.order < first.order {
			first = lost
		}
	}
	if first.from == nil {
		return
	}
	at := &tree.Node{From: first.from, Line: first.line}
	if f.framework == spring {
		f.warn(at, warnSpringKeeps)
	} else {
		f.warn(at, warnIndexKeeps)
	}
}

var (
	// respelledByJava matches YAML 1.1's numbers and booleans. Spring Boot parses such a value in YAML and
	// prints it again, so 1.10 becomes 1.1. In a property or variable, it keeps the text.
	respelledByJava = regexp.MustCompile(`^([-+]?(0[xb][0-9a-fA-F_]+|[0-9][0-9_]*(:[0-5]?[0-9])*(\.[0-9_]*)?([eE][-+]?[0-9]+)?|\.[0-9]+)|` +
		`[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|True|TRUE|False|FALSE)$`)
	// keptByJava matches the exceptions, which Java prints as written, such as 0, 42, 1.5 and 089.
	keptByJava = regexp.MustCompile(`^(0|0[0-9]*[89][0-9]*|-?[1-9][0-9_]*|-?[1-9][0-9]{0,6}\.(0|[0-9]*[1-9])|-?0\.(0|0{0,2}[1-9]([0-9]*[1-9])?))$`)
)

// isUnbindable reports whether Spring Boot can't restore a name from its variable. A variable loses the name's
// letter case and punctuation. That matters for the key of a map, which must be exact: a key in brackets, or the
// rest of the name after ".properties." or "logging.level.". It also matters for a name that mixes upper case
// with - or _.
func isUnbindable(name string) bool {
	_, key, _ := strings.Cut(name, ".properties.")
	if rest, ok := strings.CutPrefix(name, "logging.level."); ok {
		key = rest
	}
	return strings.Contains(name, ".[") || key != looseName(key) ||
		(strings.ContainsAny(name, "-_") && name != strings.ToLower(name))
}

// checkSpringValues warns of names and values that Spring Boot reads differently in the result's format.
func (f *fileMerge) checkSpringValues(name string, n *tree.Node) {
	format := f.options.Format
	text := cmp.Or(n.Spelling, n.Text)
	switch {
	case n.Kind == tree.KindDeleted:
		// The result lacks the field.
	case springLosesName(name, n, format):
		f.warn(n, warnUnbound)
	// The value comes from a properties file in UTF-8, which Spring Boot would have read as Latin-1.
	case n.From.RawUTF8 && strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }):
		f.warn(n, warnLatin1)
	case changesScalarRules(n, format):
		if respelledByJava.MatchString(text) && !keptByJava.MatchString(text) {
			f.warn(n, warnScalar)
		}
	}
	for _, child := range n.Children {
		f.checkSpringValues(docmodel.Clip(name)+"."+child.Name, child)
	}
}

// springLosesName reports whether Spring Boot can't recover the flat name of n from a result in the format.
func springLosesName(name string, n *tree.Node, format Format) bool {
	// A name such as hosts[] survives only as a property.
	if format != Properties && strings.HasSuffix(name, "[]") {
		return true
	}
	becomesVariable := format.HasVariables() && !n.IsDotenvName
	if !becomesVariable {
		return false
	}
	// An object here is inside a list's item, and also counts if its path has - or _.
	return isUnbindable(name) || (n.Kind == tree.KindObject && strings.ContainsAny(name, "-_"))
}

// changesScalarRules reports whether an unquoted YAML scalar becomes a property or variable, or another format's
// number becomes YAML.
func changesScalarRules(n *tree.Node, output Format) bool {
	if n.From.Format == YAML {
		return n.Style == 0 && docmodel.IsFlat(output)
	}
	return n.Kind == tree.KindNumber && output == YAML
}
