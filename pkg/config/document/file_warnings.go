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

// Warnings of files that are valid, but probably don't say what their author meant.
const (
	warnEmptyValue  = `a name without a value deletes the earlier field and all in it; remove the name, or write null to delete or "" for an empty text`
	warnDropped     = "this null has no earlier field to delete, so the result lacks it; remove it, or put it into the first source"
	warnGluedField  = "this text replaces a whole section, because no plain space follows its colon; add the space, or quote the text"
	warnTwoReadings = "YAML readers disagree on an unquoted value such as no, 22:22 or 0755, and the conversion picks one reading; " +
		"write true, false or a decimal number, or quote a text"
	warnNoProfile = "has documents for other profiles only; check the spelling of profile"
)

// addAt is add with the line of the first occurrence, so that a cause stays one warning.
func (w *warnings) addAt(key string, line int, cause string) {
	for _, known := range *w {
		if strings.HasSuffix(known.cause, cause) {
			w.add(key, known.cause)
			return
		}
	}
	w.add(key, fmt.Sprintf("line %d: %s", line, cause))
}

// gluedField matches a YAML scalar such as pool:32, but no URL.
var gluedField = regexp.MustCompile(`^[\w.-]+:[^/]`)

// onlyYAML11 matches the booleans and base-60 numbers of YAML 1.1, which a conversion turns into text.
var onlyYAML11 = regexp.MustCompile(`^([yYnN]|[Yy]es|YES|[Nn]o|NO|[Oo]n|ON|[Oo]ff|OFF|[-+]?[1-9][0-9_]*(:[0-5]?[0-9])+)$`)

// checkReadings warns of YAML scalars whose type or value depends on the reader. JSON and TOML can keep only one reading.
func (f *fileMerge) checkReadings(n *node) {
	isPlainYAML := n.from.format == YAML && n.style == 0
	isRespelled := n.kind == kindNumber && n.spelling != n.text && textfile.IsAmbiguous(n.spelling)
	if isPlainYAML && (isRespelled || onlyYAML11.MatchString(n.spelling)) {
		f.warn(n, warnTwoReadings)
	}
	for child := range n.present() {
		f.checkReadings(child)
	}
}

// checkNulls decides what each null of a later document does. base is nil under a new name.
// A name without a value is what remains of "db:" when the fields below it are commented out.
func (f *fileMerge) checkNulls(base, over *node) {
	if over.kind != kindObject || over.from.format != YAML {
		return
	}
	format := f.options.Format
	for member := range over.present() {
		var old *node
		if base != nil && base.kind == kindObject {
			old = base.member(member.name)
		}
		bare, springs := member.spelling == "" && member.tag == "", f.reader == spring && format != TOML
		switch {
		case old != nil && old.kind == kindObject && member.style == 0 && gluedField.MatchString(member.text):
			f.warn(member, warnGluedField)
		case member.kind != kindNull:
			f.checkNulls(old, member)
		case old != nil && (old.kind == kindNull || old.kind == kindDeleted && !springs):
		case old == nil && (springs || bare && (format == YAML || format == JSON)):
			member.stays = f.corrects(member, fixNewName)
		case old == nil && (bare || format == YAML || format == JSON):
			f.warn(member, warnDropped)
		case f.reader == helm:
			f.warn(member, warnChartDefault)
		case !bare:
		case !springs:
			f.warn(member, warnEmptyValue)
		case !f.corrects(member, fixEmpty):
		case old.kind == kindObject:
			member.kind = kindDeleted // The merge skips it.
		default:
			member.stays = true
		}
	}
}

// checkProfiles warns if no condition or file name mentions any active profile, but a condition
// has a similar one, such as production for prod. It also warns of an added profile that none mentions.
func (f *fileMerge) checkProfiles(active map[string]bool, added []*node) {
	mentioned, similar, starts := map[string]bool{}, false, map[string]bool{}
	start := func(name string) string { return strings.ToLower(name[:min(2, len(name))]) }
	for name := range active {
		starts[start(name)] = true
	}
	for i, s := range f.sections {
		name := path.Base(s.part.Key)
		for rest, more := strings.TrimSuffix(name, path.Ext(name)), i == 0 || s.part != f.sections[i-1].part; more; {
			_, rest, more = strings.Cut(rest, "-") // application-prod.yml
			mentioned[rest] = true
		}
		for _, expression := range words(s.conditions()...) {
			for _, token := range profileToken.FindAllString(expression, -1) {
				mentioned[token], similar = true, similar || starts[start(token)]
			}
		}
	}
	if similar && !active["default"] &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(active)), func(name string) bool { return mentioned[name] }) {
		first := slices.IndexFunc(f.sections, isConditional)
		f.notes.add(f.sections[first].part.Key, warnNoProfile)
	}
	named := words(&node{text: f.options.Profile})
	for _, value := range added {
		if !f.inTree && slices.ContainsFunc(words(value), func(name string) bool { return !mentioned[name] && !slices.Contains(named, name) }) {
			f.warn(value, warnAddedName)
		}
	}
}

// yamlMistakes are the usual causes of a syntax error, by the look of its line.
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
func explainYAML(refusal *DecodeError, text []byte) error {
	if refusal.Reason != invalidYAML {
		return refusal
	}
	number, start := 0, 0
	for line := range bytes.Lines(text) {
		number++
		if number != refusal.Line {
			start += len(line)
			continue
		}
		refusal.Column = yamlColumn(text, start, start+len(bytes.TrimRight(line, "\r\n")))
		for _, mistake := range yamlMistakes {
			if mistake.line.Match(line) {
				return &DecodeError{Line: number, Column: refusal.Column, Reason: mistake.cause}
			}
		}
	}
	return refusal
}
