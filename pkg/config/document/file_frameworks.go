package document

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Warnings of merges whose result a framework reads unlike the sources. test/frameworks
// compares them with the frameworks.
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

// reader is the framework whose rules a merge follows or warns of.
type reader uint8

const (
	anyReader reader = iota
	spring
	quarkus
	dotnet
	helm
)

// guessReader decides by the first source's name, the names at the top, and the profile.
func (f *fileMerge) guessReader(first *Part) reader {
	switch format, name := formatOf(*first), strings.ToLower(path.Base(first.Key)); {
	case format == JSON && strings.HasPrefix(name, "appsettings"):
		return dotnet
	case format == YAML && strings.HasPrefix(name, "values") && (f.options.Profile == "" || f.inTree):
		return helm
	case format != YAML && format != Properties:
		return anyReader
	}
	for _, s := range f.sections {
		if slices.ContainsFunc(s.root.children, func(n *node) bool {
			return n.name == "quarkus" || strings.HasPrefix(n.name, "quarkus.") || strings.HasPrefix(n.name, "%")
		}) {
			return quarkus
		}
	}
	if f.options.Profile != "" {
		return spring
	}
	return anyReader
}

var relaxations = strings.NewReplacer("__", ".", ".[", ".", "[", ".", ":", ".", "]", "", "-", "", "_", "")

// relaxed returns what all spellings of a setting's flat name share.
func relaxed(name string) string { return relaxations.Replace(strings.ToLower(name)) }

// leaves passes the fields under root, with their names as properties, to use. It lists
// the items of a list only for readers that merge by index.
func (f *fileMerge) leaves(root *node, use func([]flatField) error) error {
	return f.workspace.Run(root.flatBytes(0), func() error {
		var list flattener
		list.add("", root, f.reader == quarkus || f.reader == dotnet)
		if list.nameBytes > MaxRenderBytes {
			f.notes.add(root.from.part.Key, "has names that are too long to compare across sources; shorten them")
			return nil
		}
		return use(list.fields)
	})
}

// remember notes the values of a document that its framework would keep, before a merge overwrites them.
func (f *fileMerge) remember(s *section) error {
	if f.reader == anyReader || f.reader == helm {
		return nil
	}
	return f.leaves(s.root, func(fields []flatField) error {
		for _, field := range fields {
			f.rememberedBytes += len(field.name)
			name := relaxed(field.name)
			switch {
			case f.rememberedBytes > MaxRenderBytes, field.kind == kindDeleted:
			case field.kind == kindNull && f.reader == dotnet:
				delete(f.remembered, name)
			case field.kind != kindNull && (field.kind != kindList || len(field.children) > 0):
				f.remembered[name] = origination{field.from, field.line, field.order}
			}
		}
		return nil
	})
}

// origination is the place of a value in its source.
type origination struct {
	from        *section
	line, order int32
}

// listItem matches the rest of a name from its first index. Larger numbers are usually names, as in codes[404].
var listItem = regexp.MustCompile(`\[[0-9]{0,2}\].*`)

// reconcile compares the merged fields across sources. Under Spring's rules, the latest
// spelling of a setting gives its value to the others.
func (f *fileMerge) reconcile(fields []flatField) error {
	settings, latest := make([]string, len(fields)), make(map[string]flatField, len(fields))
	for i, field := range fields {
		if f.reader == spring {
			field.name = listItem.ReplaceAllString(field.name, "")
		}
		settings[i] = relaxed(field.name)
		if old := latest[settings[i]]; old.node == nil || old.from.rank < field.from.rank {
			latest[settings[i]] = fields[i]
		}
	}
	for i, field := range fields {
		switch last := latest[settings[i]]; {
		case last.from == field.from, field.kind == kindDeleted, len(last.name) > maxFlatNameBytes:
		case f.reader == spring && listItem.MatchString(field.name+last.name):
			f.warn(last.node, warnItems)
		case f.sameOutput(field, last):
		case f.reader != spring:
			f.warn(last.node, warnSpellings)
		case (field.kind != last.kind || field.kind == kindList || field.text != last.text) && f.corrects(last.node, fixSpelling):
			f.budget.nodes += int(last.count())
			if f.budget.nodes > maxRenderNodes {
				return errRenderTooLarge
			}
			// Both spellings stay, because a placeholder or a map's key needs its exact one.
			from, extra := *last.from, field.extra
			from.rank = field.from.rank
			field.replace(last.node)
			field.from, field.extra = &from, extra
		}
		if latest[settings[i]].kind != kindDeleted {
			delete(f.remembered, settings[i])
			delete(f.remembered, relaxed(field.name))
		}
	}
	f.checkLost()
	if f.reader == quarkus {
		f.checkProfileLines(fields)
	}
	return nil
}

// sameOutput reports whether the format gives two fields one name, or whether both are
// variables, whose readers tell http_proxy from HTTP_PROXY.
func (f *fileMerge) sameOutput(a, b flatField) bool {
	switch o := f.options; {
	case a.variable && b.variable && o.Separator == "":
		return true
	case o.Format.HasVariables() && o.Separator == "":
		return variableName("_"+a.name, o.KeepCase) == variableName("_"+b.name, o.KeepCase)
	case o.Format.HasVariables() && !o.KeepCase:
		return strings.EqualFold(a.name, b.name)
	}
	return f.options.Format == Properties && a.name == b.name
}

// checkLost warns of the first remembered value that the result lacks.
func (f *fileMerge) checkLost() {
	var first origination
	for _, lost := range f.remembered {
		if first.from == nil || lost.order < first.order {
			first = lost
		}
	}
	if at := (&node{from: first.from, line: first.line}); at.from != nil && f.reader == spring {
		f.warn(at, warnSpringKeeps)
	} else if at.from != nil {
		f.warn(at, warnIndexKeeps)
	}
}

// checkProfileLines warns of %prod.a in one source and a, or %prod,eu.a, in a later one.
// Quarkus prefers the later source, but within one file the more specific name.
func (f *fileMerge) checkProfileLines(fields []flatField) {
	cut := func(name string) (profiles []string, rest string) {
		name = listItem.ReplaceAllString(clip(name), "")
		if prefix, rest, _ := strings.Cut(name, "."); strings.HasPrefix(prefix, "%") {
			return strings.SplitN(prefix[1:], ",", 8), rest
		}
		return nil, name
	}
	named, active := map[string]*node{}, words(&node{text: f.options.Profile})
	note := func(name string, n *node) {
		if named[name] == nil || named[name].from.rank < n.from.rank {
			named[name] = n
		}
	}
	for _, field := range fields {
		profiles, rest := cut(field.name)
		if profiles == nil {
			note(rest, field.node)
		}
		for i := 0; len(profiles) > 1 && i < len(profiles); i++ {
			note("%"+profiles[i]+"."+rest, field.node)
		}
	}
	for _, field := range fields {
		profiles, rest := cut(field.name)
		for _, profile := range profiles {
			for _, later := range []*node{named[rest], named["%"+profile+"."+rest]} {
				if later != nil && later.from.rank > field.from.rank && (later.text != field.text || listItem.MatchString(field.name)) && (active == nil || slices.Contains(active, profile)) {
					f.warn(field.node, warnProfileLine)
				}
			}
		}
	}
}

var (
	// respelledByJava matches YAML 1.1's numbers and booleans, and keptByJava those that Java prints as written.
	respelledByJava = regexp.MustCompile(`^([-+]?(0[xb][0-9a-fA-F_]+|[0-9][0-9_]*(:[0-5]?[0-9])*(\.[0-9_]*)?([eE][-+]?[0-9]+)?|\.[0-9]+)|` +
		`[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|True|TRUE|False|FALSE)$`)
	keptByJava = regexp.MustCompile(`^(0|0[0-9]*[89][0-9]*|-?[1-9][0-9_]*|-?[1-9][0-9]{0,6}\.(0|[0-9]*[1-9])|-?0\.(0|0{0,2}[1-9]([0-9]*[1-9])?))$`)
)

// isUnbound reports whether a name loses its meaning as a variable: a map's key does, and
// so does a mix of camelCase and dashes.
func isUnbound(name string) bool {
	_, key, _ := strings.Cut(name, ".properties.")
	if rest, ok := strings.CutPrefix(name, "logging.level."); ok {
		key = rest
	}
	return strings.Contains(name, ".[") || key != relaxed(key) || strings.ContainsAny(name, "-_") && name != strings.ToLower(name)
}

// checkSpringValues warns of names and values that Spring Boot reads differently in the result's format.
func (f *fileMerge) checkSpringValues(name string, n *node) {
	format := f.options.Format
	switch text := cmp.Or(n.spelling, n.text); {
	case n.kind == kindDeleted:
	case format.HasVariables() && !n.variable && (isUnbound(name) || n.kind == kindObject && strings.ContainsAny(name, "-_")), // an item of a list
		format != Properties && strings.HasSuffix(name, "[]"):
		f.warn(n, warnUnbound)
	case n.from.rawUTF8 && strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }):
		f.warn(n, warnLatin1)
	case n.from.format == YAML && lineFormats[format] != nil && n.style == 0, n.from.format != YAML && format == YAML && n.kind == kindNumber:
		if respelledByJava.MatchString(text) && !keptByJava.MatchString(text) {
			f.warn(n, warnScalar)
		}
	}
	for _, child := range n.children {
		f.checkSpringValues(clip(name)+"."+child.name, child)
	}
}
