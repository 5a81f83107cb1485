package arch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Rules maps folders, relative to the module's root, to their import rules. Each entry is called a row. A folder
// with a trailing /... is a subtree: its rule applies to every package in and below it.
type Rules map[string]Rule

// ruleFor merges a package's own rule with the rules of all subtrees that contain it.
func (r Rules) ruleFor(dir string) (merged Rule, found bool) {
	for _, row := range slices.Sorted(maps.Keys(r)) {
		if !matches("./"+row, "./"+dir) {
			continue
		}
		merged = merged.plus(r[row])
		found = true
	}
	return merged, found
}

// A Rule limits the imports of one package. It doesn't apply to test files.
//
// Patterns are import paths. A trailing /... also matches all packages below, and ./ is the module's root. "std"
// matches the standard library, and "elsewhere" matches every other module.
type Rule struct {
	// May lists the allowed imports.
	May []string
	// Only, if it isn't empty, replaces May, including the May of every subtree. Pure packages use it.
	Only []string
	// Never lists banned imports, each with its reason. A ban overrides May and Only.
	Never []Ban
	// NeverUses bans individual identifiers, such as time.Now, of packages that May allows.
	NeverUses []NameBan
}

// plus returns a rule with the lists of both rules.
func (r Rule) plus(other Rule) Rule {
	return Rule{
		May:       slices.Concat(r.May, other.May),
		Only:      slices.Concat(r.Only, other.Only),
		Never:     slices.Concat(r.Never, other.Never),
		NeverUses: slices.Concat(r.NeverUses, other.NeverUses),
	}
}

// A Ban forbids some imports, and gives the reason.
type Ban struct {
	Imports []string
	Reason  string
}

// A Violation is one location where the source breaks a rule.
type Violation struct {
	// Pos is the location as file:line, or a folder if the violation concerns a whole package.
	Pos string
	// Text says what is wrong and what to do about it.
	Text string
}

// String returns the violation as one line.
func (v Violation) String() string { return v.Pos + ": " + v.Text }

// CheckImports checks the direct imports of every package against the rules.
func CheckImports(t *Tree, rules Rules) []Violation {
	var found []Violation
	for _, dir := range t.Packages() {
		rule, ok := rules.ruleFor(dir)
		if !ok {
			found = append(found, Violation{
				Pos: dir,
				Text: "the import rules have no row for this package: " +
					"add one to test/arch/rules_*.go with its allowed and banned imports",
			})
			continue
		}
		for _, imported := range t.Imports(dir) {
			if text := rule.checkImport(imported.Path); text != "" {
				found = append(found, Violation{Pos: imported.Pos, Text: dir + " " + text})
			}
		}
		found = append(found, checkNames(t, dir, rule.NeverUses)...)
	}
	return found
}

// checkImport returns the message for a forbidden import, or "" if the import is allowed.
func (r Rule) checkImport(imported string) string {
	for _, ban := range r.Never {
		if matchesAny(ban.Imports, imported) {
			return fmt.Sprintf("must never import %s: %s", imported, ban.Reason)
		}
	}
	if matchesAny(r.allowed(), imported) {
		return ""
	}
	return fmt.Sprintf("may not import %s: its row in test/arch/rules_*.go doesn't list it", imported)
}

// allowed returns the patterns of the allowed imports.
func (r Rule) allowed() []string {
	if len(r.Only) > 0 {
		return r.Only
	}
	return r.May
}

// matchesAny reports whether any of the patterns matches the import.
func matchesAny(patterns []string, imported string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, imported) })
}

// matches reports whether the pattern matches the import.
func matches(pattern, imported string) bool {
	first, _, _ := strings.Cut(imported, "/")
	// Only standard packages have no dot in their first path element.
	standard := !strings.Contains(first, ".")
	inThisModule := first == "."
	switch pattern {
	case "std":
		return standard
	case "elsewhere":
		return !standard && !inThisModule
	}
	parent, isSubtree := strings.CutSuffix(pattern, "/...")
	return imported == parent || (isSubtree && strings.HasPrefix(imported, parent+"/"))
}
