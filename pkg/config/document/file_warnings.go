package document

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/textfile"
)

// This file warns of source files that are valid, but probably don't say what their author meant. It also names
// the likely cause of a YAML syntax error.

const (
	warnEmptyValue      = `a name without a value deletes the earlier field and all in it; remove the name, or write null to delete or "" for an empty text`
	warnDropped         = "this null has no earlier field to delete, so the result lacks it; remove it, or put it into the first source"
	warnMissingSpace    = "this text replaces a whole section, because no plain space follows its colon; add the space, or quote the text"
	warnAmbiguousScalar = "YAML readers disagree on an unquoted value such as no, 22:22 or 0755, and the conversion picks one reading; " +
		"write true, false or a decimal number, or quote a text"
	warnNoProfile = "has documents for other profiles only; check the spelling of profile"
)

// addAt is like add, but includes a line number. A repeated cause keeps the line of its first occurrence, so
// that it stays one warning.
func (w *warnings) addAt(key string, line int, cause string) {
	for _, existing := range *w {
		if strings.HasSuffix(existing.cause, cause) {
			w.add(key, existing.cause)
			return
		}
	}
	w.add(key, fmt.Sprintf("line %d: %s", line, cause))
}

// onlyYAML11 matches the booleans and base-60 numbers of YAML 1.1, which a conversion turns into text.
var onlyYAML11 = regexp.MustCompile(`^([yYnN]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|[-+]?[1-9][0-9_]*(:[0-5]?[0-9])+)$`)

// checkAmbiguousScalars warns of YAML scalars whose type or value depends on the parser. A conversion to JSON or
// TOML has to pick one interpretation.
func (f *fileMerge) checkAmbiguousScalars(n *node) {
	// Style 0 means that the scalar has no quotes and no tag.
	isPlainYAML := n.from.format == YAML && n.style == 0
	// A number's text is its normalized form: the spelling 0755 has the text 493.
	isRespelled := n.kind == kindNumber && n.spelling != n.text && textfile.IsAmbiguous(n.spelling)
	if isPlainYAML && (isRespelled || onlyYAML11.MatchString(n.spelling)) {
		f.warn(n, warnAmbiguousScalar)
	}
	for child := range n.liveChildren() {
		f.checkAmbiguousScalars(child)
	}
}

// checkProfiles warns of likely mistakes with the active Spring profiles. addingFields are the fields that activate
// further profiles, such as spring.profiles.include.
func (f *fileMerge) checkProfiles(active map[string]bool, addingFields []*node) {
	inConditions := f.profilesInConditions()
	mentioned := f.profilesInFileNames()
	maps.Copy(mentioned, inConditions)

	// The user probably asked for prod where the files say production.
	if !active["default"] && !intersects(active, mentioned) && intersects(initialsOf(active), initialsOf(inConditions)) {
		first := slices.IndexFunc(f.documents, isConditional)
		f.warnings.add(f.documents[first].source.Key, warnNoProfile)
	}

	// If a field adds a profile that nothing else names, that profile's file is probably missing from the render. In
	// an archive, the file is delivered separately, so it needn't be among these sources.
	if f.inArchive {
		return
	}
	requested := f.requestedProfiles()
	isUnknown := func(name string) bool { return !mentioned[name] && !slices.Contains(requested, name) }
	for _, field := range addingFields {
		if slices.ContainsFunc(listedNames(field), isUnknown) {
			f.warn(field, warnAddedName)
		}
	}
}

// profilesInConditions returns the tokens of all documents' conditions: the names of profiles, and operators.
func (f *fileMerge) profilesInConditions() map[string]bool {
	tokens := map[string]bool{}
	for _, doc := range f.documents {
		for _, expression := range listedNames(doc.allConditions()...) {
			for _, token := range profileToken.FindAllString(expression, -1) {
				tokens[token] = true
			}
		}
	}
	return tokens
}

// profilesInFileNames returns each suffix after a dash in the sources' names: application-prod-eu.yml gives prod-eu
// and eu.
func (f *fileMerge) profilesInFileNames() map[string]bool {
	profiles := map[string]bool{}
	for i, doc := range f.documents {
		if !f.isFirstOfSource(i) {
			continue
		}
		name := path.Base(doc.source.Key)
		rest := strings.TrimSuffix(name, path.Ext(name))
		for hadDash := true; hadDash; {
			_, rest, hadDash = strings.Cut(rest, "-")
			profiles[rest] = true
		}
	}
	return profiles
}

// initialsOf returns the first two bytes of each name, in lower case.
func initialsOf(names map[string]bool) map[string]bool {
	initials := map[string]bool{}
	for name := range names {
		initials[strings.ToLower(name[:min(2, len(name))])] = true
	}
	return initials
}

// intersects reports whether two sets have a name in common.
func intersects(a, b map[string]bool) bool {
	for name := range a {
		if b[name] {
			return true
		}
	}
	return false
}

// yamlMistakes lists the usual causes of a syntax error, each with a pattern for the failing line.
var yamlMistakes = []struct {
	line  *regexp.Regexp
	cause string
}{
	{regexp.MustCompile(`^ *\t`), "a tab in the indentation; use spaces"},
	{regexp.MustCompile(`^[ -]*([\w./-]+:)?\x{a0}`), "a no-break space (U+00A0); use a plain space"},
	{regexp.MustCompile(`^(<{7}|={7}|>{7})`), "a marker of a merge conflict; resolve the conflict"},
	{regexp.MustCompile("^[ -]*[\\w./-]+: +[@%`]"), "a value that starts with @, % or a backtick; quote it"},
}

// explainYAML adds the column to a syntax error in text, and the cause if its line shows it.
func explainYAML(decodeErr *DecodeError, text []byte) error {
	if decodeErr.Reason != invalidYAML {
		return decodeErr
	}
	number, start := 0, 0
	for line := range bytes.Lines(text) {
		number++
		if number != decodeErr.Line {
			start += len(line)
			continue
		}
		decodeErr.Column = yamlColumn(text, start, start+len(bytes.TrimRight(line, "\r\n")))
		for _, mistake := range yamlMistakes {
			if mistake.line.Match(line) {
				return &DecodeError{Line: number, Column: decodeErr.Column, Reason: mistake.cause}
			}
		}
	}
	return decodeErr
}
