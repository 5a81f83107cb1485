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

// missingSpace matches a YAML scalar such as pool:32, which was probably meant as a field. It doesn't match a
// URL such as http://host.
var missingSpace = regexp.MustCompile(`^[\w.-]+:[^/]`)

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

// resolveNulls decides whether each null in the later YAML document over deletes a field, stays as a value or is
// skipped, and warns of likely mistakes. base is the earlier value, or nil if the name is new.
//
// A bare null, a name without a value, is often an accident: "db:" remains when the fields below it are
// commented out.
func (f *fileMerge) resolveNulls(base, over *node) {
	if over.kind != kindObject || over.from.format != YAML {
		return
	}
	format := f.options.Format
	for member := range over.liveChildren() {
		var old *node
		if base != nil && base.kind == kindObject {
			old = base.member(member.name)
		}
		// Spring Boot's rules keep nulls in the result, which TOML can't represent.
		bare, followsSpring := member.spelling == "" && member.tag == "", f.framework == spring && format != TOML
		// The first case that matches decides. From the third case on, member is a null.
		switch {
		// An unquoted text such as pool:32 replaces an object.
		case old != nil && old.kind == kindObject && member.style == 0 && missingSpace.MatchString(member.text):
			f.warn(member, warnMissingSpace)
		case member.kind != kindNull:
			f.resolveNulls(old, member)
		// The earlier field is already null or deleted, so this null changes nothing. Under Spring Boot's rules,
		// a deleted field goes on to the cases below.
		case old != nil && (old.kind == kindNull || (old.kind == kindDeleted && !followsSpring)):
		// The name is new, so there is nothing to delete. The null stays for Spring Boot. A bare null also stays
		// in a format that has nulls. Older releases dropped it, so this waits for the feature level of
		// fixNewName.
		case old == nil && (followsSpring || (bare && (format == YAML || format == JSON))):
			member.keepsNull = f.fixEnabledElseWarn(member, fixNewName)
		// Any other new null is dropped. That deserves a warning if it may be an accident, or if the format
		// could have kept it.
		case old == nil && (bare || format == YAML || format == JSON):
			f.warn(member, warnDropped)
		// Helm needs to see the null to delete a chart's default, but the merge removes the null.
		case f.framework == helm:
			f.warn(member, warnChartDefault)
		// An explicit null deletes the field, as intended.
		case !bare:
		// A bare null deletes the field too, but that may be an accident.
		case !followsSpring:
			f.warn(member, warnEmptyValue)
		// In Spring Boot a bare null deletes nothing: it leaves an object alone, and empties any other value.
		// Below the feature level of fixEmpty, it still deletes.
		case !f.fixEnabledElseWarn(member, fixEmpty):
		case old.kind == kindObject:
			member.kind = kindDeleted // The merge skips it.
		default:
			member.keepsNull = true
		}
	}
}

// checkProfiles warns of two likely mistakes with Spring profiles. A profile is mentioned if a document's
// condition or a file's name has it.
//
//   - No active profile is mentioned, but a condition has a name with the same first two letters. The user
//     probably asked for prod where the files say production.
//   - One of the fields in added, such as spring.profiles.include, activates a profile that is neither mentioned
//     nor requested. That profile's file is probably missing from the render.
func (f *fileMerge) checkProfiles(active map[string]bool, added []*node) {
	mentioned, hasSimilarName, activeInitials := map[string]bool{}, false, map[string]bool{}
	initials := func(name string) string { return strings.ToLower(name[:min(2, len(name))]) }
	for name := range active {
		activeInitials[initials(name)] = true
	}
	for i, doc := range f.documents {
		name := path.Base(doc.source.Key)
		// A file's name mentions each suffix after a dash: application-prod-eu.yml mentions prod-eu and eu. The
		// loop runs only for the first document of each file.
		for rest, more := strings.TrimSuffix(name, path.Ext(name)), i == 0 || doc.source != f.documents[i-1].source; more; {
			_, rest, more = strings.Cut(rest, "-")
			mentioned[rest] = true
		}
		for _, expression := range listedNames(doc.allConditions()...) {
			for _, token := range profileToken.FindAllString(expression, -1) {
				mentioned[token], hasSimilarName = true, hasSimilarName || activeInitials[initials(token)]
			}
		}
	}
	if hasSimilarName && !active["default"] &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(active)), func(name string) bool { return mentioned[name] }) {
		first := slices.IndexFunc(f.documents, isConditional)
		f.warnings.add(f.documents[first].source.Key, warnNoProfile)
	}
	requested := listedNames(&node{text: f.options.Profile})
	for _, value := range added {
		// In an archive, a profile's file is delivered separately, so it needn't be among these sources.
		if !f.inArchive && slices.ContainsFunc(listedNames(value),
			func(name string) bool { return !mentioned[name] && !slices.Contains(requested, name) }) {
			f.warn(value, warnAddedName)
		}
	}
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
