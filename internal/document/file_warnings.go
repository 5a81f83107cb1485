package document

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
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

// convertAmbiguousScalars warns of YAML scalars whose type or value depends on the parser. A conversion to JSON or
// TOML has to pick one interpretation. For a number such as 01234, that is a string with all its digits. It
// reports whether it has made such a string.
func (f *fileMerge) convertAmbiguousScalars(n *tree.Node) (isConverted bool) {
	// Style 0 means that the scalar has no quotes and no tag.
	isPlainYAML := n.From.Format == YAML && n.Style == 0
	// A number's text is its normalized form: the spelling 0755 has the text 493.
	isRespelled := n.Kind == tree.KindNumber && n.Spelling != n.Text && yamlscalar.IsAmbiguous(n.Spelling)
	if isPlainYAML && (isRespelled || yamlscalar.IsOnlyYAML11(n.Spelling)) {
		f.warn(n, warnAmbiguousScalar)
	}
	if isPlainYAML && isRespelled && !f.options.OctalNumbers && yamlscalar.IsZeroPadded(n.Spelling) {
		n.Kind, n.Text = tree.KindString, n.Spelling
		isConverted = true
	}
	for child := range n.LiveChildren() {
		isConverted = f.convertAmbiguousScalars(child) || isConverted
	}
	return isConverted
}

// checkProfiles warns of likely mistakes with the active Spring profiles. addingFields are the fields that activate
// further profiles, such as spring.profiles.include.
func (f *fileMerge) checkProfiles(active map[string]bool, addingFields []*tree.Node) {
	inConditions := f.profilesInConditions()
	mentioned := f.profilesInFileNames()
	maps.Copy(mentioned, inConditions)

	// The user probably asked for prod where the files say production.
	if !active["default"] && !intersects(active, mentioned) && intersects(initialsOf(active), initialsOf(inConditions)) {
		first := slices.IndexFunc(f.Documents, tree.IsConditional)
		f.warnings.add(f.Documents[first].Source.Key, warnNoProfile)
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
	for _, doc := range f.Documents {
		for _, expression := range listedNames(doc.AllConditions()...) {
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
	for i, doc := range f.Documents {
		if !f.isFirstOfSource(i) {
			continue
		}
		name := path.Base(doc.Source.Key)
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
