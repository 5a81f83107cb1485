package document

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// This file selects documents by Spring profile, as Spring Boot does. A source is one input file, and a section
// is one document in it. A condition is a field such as spring.config.activate.on-profile: prod, which limits
// its document to some profiles. A value such as fixCondition is a correction that changes the output, so it
// applies only from its feature level on; below that level, correctsOrWarns warns and returns false.

// The properties with which Spring Boot selects documents. Versions before 2.4 use oldOnProfile.
const (
	activate     = "spring.config.activate."
	onProfile    = activate + "on-profile"
	oldOnProfile = "spring.profiles"
	onPlatform   = activate + "on-cloud-platform"
)

// visitProperty visits the scalars and lists whose flat name starts with a prefix, in any
// mix of dots and nesting. It passes the rest of the name.
func (n *node) visitProperty(prefix string, visit func(rest string, value *node)) {
	if n.kind != kindObject {
		return
	}
	for member := range n.liveChildren() {
		if rest, ok := strings.CutPrefix(member.name, prefix); ok && member.kind != kindObject {
			visit(rest, member)
		} else if below, ok := strings.CutPrefix(prefix, member.name+"."); ok {
			member.visitProperty(below, visit)
		}
	}
}

// property returns the values of a property: one, or several if it is written as name[0].
func (n *node) property(name string) (values []*node) {
	n.visitProperty(name, func(rest string, value *node) {
		if rest == "" || rest[0] == '[' {
			values = append(values, value)
		}
	})
	return values
}

// conditions returns the fields that tie a document to profiles.
func (s *section) conditions() []*node {
	if s.format != YAML && s.format != Properties {
		return nil
	}
	return slices.Concat(s.activation(onProfile), s.root.property(oldOnProfile))
}

// activation returns the values of the property onProfile or onPlatform. It normally needs the exact name. If
// the section has springRules (see chooseConditionRules), it accepts every spelling that Spring Boot does, such
// as onProfile for on-profile.
func (s *section) activation(name string) (values []*node) {
	if !s.springRules {
		return s.root.property(name)
	}
	s.root.visitProperty(activate, func(rest string, value *node) {
		rest, _, _ = strings.Cut(rest, "[")
		if relaxedName(activate+rest) == relaxedName(name) {
			values = append(values, value)
		}
	})
	return values
}

// effectiveConditions returns the conditions that apply. With springRules, only the last of a repeated property
// applies.
func (s *section) effectiveConditions() []*node {
	conditions, last := s.conditions(), map[string]*node{}
	for _, c := range conditions {
		last[c.name] = c
	}
	return slices.DeleteFunc(conditions, func(c *node) bool {
		return s.springRules && s.format == Properties && last[c.name] != c
	})
}

// chooseConditionRules decides how each section's conditions are read. Release 0.3.0 recognized only the exact
// name on-profile, and used every repetition of it. Spring Boot accepts other spellings, and uses only the last
// repetition. Where that makes a difference, the section gets springRules if fixCondition applies, and otherwise
// a warning.
func (f *fileMerge) chooseConditionRules() {
	for _, s := range f.sections {
		if s.format != YAML && s.format != Properties {
			continue
		}
		// Read the conditions under both sets of rules, and compare.
		before, platforms := s.effectiveConditions(), len(s.activation(onPlatform))
		s.springRules = true
		found := slices.Concat(s.conditions(), s.activation(onPlatform))
		switch {
		// Both sets of rules agree.
		case len(found) == 0, slices.Equal(before, s.effectiveConditions()) && platforms == len(s.activation(onPlatform)):
			s.springRules = false
		// Without a profile, a recognized condition is an error. Keep the old rules, so that a render that
		// worked still works.
		case f.options.Profile == "":
			s.springRules = false
			f.warn(found[0], "the document depends on a profile, but the result has its fields; set profile, such as prod or default")
		default:
			s.springRules = f.correctsOrWarns(found[0], fixCondition)
			// The document spells its condition in two ways. The items of a list, such as on-profile[1], don't
			// count.
			if own := s.activation(onProfile); slices.ContainsFunc(own,
				func(c *node) bool { return c.name != own[0].name && !strings.Contains(c.name, "[") }) {
				f.warn(own[0], "the document has two conditions, and Spring Boot would use only one; check the #--- between them")
			}
		}
	}
}

func isConditional(s *section) bool { return len(s.conditions()) > 0 }

// listedNames returns the items of lists and of comma-separated scalars, trimmed and without empty items.
func listedNames(values ...*node) (list []string) {
	for _, value := range values {
		for word := range strings.SplitSeq(value.text, ",") {
			word = strings.TrimSpace(word)
			if word != "" {
				list = append(list, word)
			}
		}
		list = append(list, listedNames(value.children...)...)
	}
	return list
}

// activeSections returns the documents that the profile selects, and removes their conditions. Without a
// profile, nothing can select among documents. Each source must then have at most one document, without a
// condition.
func (f *fileMerge) activeSections() (active []*section, err error) {
	second := f.secondPlainDocument()
	if f.options.Profile == "" {
		if second != nil {
			return nil, second.errorf("another document starts here; read the file from one layer without a format, or split it. " +
				"The profile default would merge its documents into one, as Spring Boot does")
		}
		for i, s := range f.sections {
			if i > 0 && s.part == f.sections[i-1].part {
				return nil, s.root.errorf("another document starts here; select among them with profile, such as prod or default")
			} else if conditions := s.conditions(); len(conditions) > 0 {
				return nil, conditions[0].errorf("the document depends on a profile; set profile, such as prod or default")
			}
		}
		return f.sections, nil
	}
	if err := f.checkProfileBytes(); err != nil {
		return nil, err
	}
	if second != nil {
		f.warn(second, warnOneDocument)
	}
	f.warnOfConditionalDefault()
	profiles, added := f.activeProfiles()
	f.checkProfiles(profiles, added)
	for _, s := range f.sections {
		conditions := s.conditions()
		expressions := listedNames(s.effectiveConditions()...)
		// A document is active if it has no condition, or if any of its expressions matches.
		matches := len(expressions) == 0
		for _, expression := range expressions {
			match, ok := matchProfiles(expression, profiles)
			if !ok {
				return nil, conditions[0].errorf("the profile expression is invalid; use names with !, &, | and parentheses")
			}
			matches = matches || match
		}
		if !matches {
			continue
		}
		if platform := s.activation(onPlatform); len(platform) > 0 {
			return nil, platform[0].errorf("only the program knows its cloud platform; use on-profile instead")
		}
		s.root.remove(conditions)
		active = append(active, s)
	}
	return active, nil
}

// secondPlainDocument returns the second document of the first YAML source that has several and
// no condition, or nil. Such a file is usually a list of manifests, which a merge would destroy.
func (f *fileMerge) secondPlainDocument() *node {
	conditional := map[*Part]bool{}
	for _, s := range f.sections {
		conditional[s.part] = conditional[s.part] || isConditional(s)
	}
	for i, s := range f.sections {
		if i > 0 && s.part == f.sections[i-1].part && s.format == YAML && !conditional[s.part] {
			return s.root
		}
	}
	return nil
}

// maxConditionBytes limits the profile names in all sources together.
const maxConditionBytes = 64 << 10

// checkProfileBytes returns an error if the profile properties of all sources exceed maxConditionBytes.
func (f *fileMerge) checkProfileBytes() (err error) {
	var size documentSize
	for _, s := range f.sections {
		// visitProperty doesn't descend below its prefix, so each level of nesting needs its own prefix. measure
		// adds the length of the value to size.
		for _, prefix := range []string{activate, oldOnProfile, oldOnProfile + ".", oldOnProfile + ".group."} {
			s.root.visitProperty(prefix, func(_ string, value *node) {
				if err == nil && (value.measure(YAML, &size, 0) != nil || size.textBytes > maxConditionBytes) {
					err = value.errorf("the names of profiles exceed %d bytes together; use fewer", maxConditionBytes)
				}
			})
		}
	}
	return err
}

// activeProfiles returns the profiles in the options, plus the profiles that spring.profiles.include and
// spring.profiles.group add in unconditional documents. added holds the fields that add profiles.
func (f *fileMerge) activeProfiles() (active map[string]bool, added []*node) {
	groups := map[string][]*node{}
	for _, s := range f.sections {
		if isConditional(s) {
			continue
		}
		added = append(added, s.root.property("spring.profiles.include")...)
		// A later document's definition of a group replaces an earlier one.
		own := map[string][]*node{}
		s.root.visitProperty("spring.profiles.group.", func(rest string, value *node) {
			name, _, _ := strings.Cut(rest, "[")
			own[name] = append(own[name], value)
			groups[name] = own[name]
		})
	}
	requested := listedNames(&node{text: f.options.Profile})
	// With the profile "default", the profiles that the files declare replace the requested one.
	if own := f.declaredProfiles(added); len(own) > 0 && f.correctsOrWarns(own[0], fixOwnProfiles) {
		requested = nil
		added = own
	}
	active = map[string]bool{}
	// Activate each profile, and queue the members of the group with its name.
	for pending := append(requested, listedNames(added...)...); len(pending) > 0; pending = pending[1:] {
		if name := pending[0]; !active[name] {
			active[name], pending, added = true, append(pending, listedNames(groups[name]...)...), append(added, groups[name]...)
		}
	}
	return active, added
}

// declaredProfiles returns the fields with which the files choose their own profiles. The option Profile
// "default" stands for a program that starts without profiles. Spring Boot then uses spring.profiles.active and
// included, the values of spring.profiles.include. If they name no profile, it uses spring.profiles.default.
//
// The result is empty for any other Profile, and if a name is a placeholder that only the program can resolve.
func (f *fileMerge) declaredProfiles(included []*node) []*node {
	if f.options.Profile != "default" {
		return nil
	}
	declared := slices.Concat(f.lastUnconditional("spring.profiles.active"), included)
	if len(listedNames(declared...)) == 0 {
		declared = f.lastUnconditional("spring.profiles.default")
	}
	names := listedNames(declared...)
	if slices.ContainsFunc(names, isPlaceholder) {
		f.warn(declared[0], warnUnknownProfile)
		return nil
	}
	if len(names) == 0 {
		return nil
	}
	return declared
}

// warnOfConditionalDefault warns of spring.profiles.default in a conditional document. Spring Boot obeys it
// there, but declaredProfiles doesn't.
func (f *fileMerge) warnOfConditionalDefault() {
	if f.options.Profile != "default" {
		return
	}
	for _, s := range f.sections {
		values := s.root.property("spring.profiles.default")
		if len(values) > 0 && isConditional(s) {
			f.warn(values[0], "the render ignores a default profile in a document with a condition, unlike Spring Boot; set profile to that name")
		}
	}
}

// isPlaceholder matches Spring's ${name} and Maven's @name@.
func isPlaceholder(name string) bool {
	return strings.Contains(name, "${") || strings.HasPrefix(name, "@")
}

// lastUnconditional returns a property's values in the last document that has it and no condition.
func (f *fileMerge) lastUnconditional(name string) []*node {
	for _, s := range slices.Backward(f.sections) {
		values := s.root.property(name)
		if len(values) == 0 || isConditional(s) {
			continue
		}
		// Several values are either the items of a list, as in name[0], or a repeated property, of which the
		// last wins.
		if last := values[len(values)-1]; !strings.HasSuffix(last.name, "]") {
			return []*node{last}
		}
		return values
	}
	return nil
}

// remove deletes nodes under an object, and the objects that are then empty.
func (n *node) remove(nodes []*node) {
	set := make(map[*node]bool, len(nodes))
	for _, one := range nodes {
		set[one] = true
	}
	n.removeSet(set)
}

// removeSet implements remove, and reports whether it deleted anything under n.
func (n *node) removeSet(set map[*node]bool) (removed bool) {
	n.children = slices.DeleteFunc(n.children, func(member *node) bool {
		inner := member.kind == kindObject && member.removeSet(set)
		gone := set[member] || (inner && member.isEmpty())
		removed = removed || inner || gone
		if gone {
			delete(n.byName, member.name)
		}
		return gone
	})
	return removed
}

var profileToken = regexp.MustCompile(`[()!&|]|[^()!&|\s]+`)

// matchProfiles evaluates an expression such as "prod & !(eu | us)". ok is false if it is invalid.
func matchProfiles(expression string, active map[string]bool) (match, ok bool) {
	if len(expression) > maxProfileBytes {
		return false, false
	}
	e := &profileExpression{tokens: profileToken.FindAllString(expression, -1), active: active}
	match = e.combination()
	return match, !e.invalid && len(e.tokens) == 0
}

// profileExpression is a recursive-descent evaluator for a profile expression.
type profileExpression struct {
	tokens  []string
	active  map[string]bool
	invalid bool
}

func (e *profileExpression) next() (token string) {
	if len(e.tokens) > 0 {
		token, e.tokens = e.tokens[0], e.tokens[1:]
	}
	return token
}

// combination evaluates operands that are joined by & or |. It refuses a mix of both without parentheses, as
// Spring does.
func (e *profileExpression) combination() bool {
	match := e.operand()
	for first := ""; len(e.tokens) > 0 && e.tokens[0] != ")"; {
		operator := e.next()
		e.invalid = e.invalid || (operator != "&" && operator != "|") || (first != "" && operator != first)
		first = operator
		// operand comes first, because it must consume its tokens even if the result is already known.
		if operator == "&" {
			match = e.operand() && match
		} else {
			match = e.operand() || match
		}
	}
	return match
}

func (e *profileExpression) operand() bool {
	switch token := e.next(); token {
	case "!":
		return !e.operand()
	case "(":
		match := e.combination()
		e.invalid = e.next() != ")" || e.invalid
		return match
	case "", ")", "&", "|":
		e.invalid = true
		return false
	default:
		return e.active[token]
	}
}

// DecodeProfile is like Decode, but first merges the documents that Spring profiles select. profile lists the
// active profiles, separated by commas.
func DecodeProfile(value []byte, mediaType, profile string) (any, error) {
	merged, err := new(Workspace).RenderFile([]Part{{MediaType: mediaType, Value: value}}, FileOptions{
		Format:       JSON,
		Profile:      profile,
		FeatureLevel: NewestCorrections,
	})
	if renderErr, ok := errors.AsType[*RenderError](err); ok {
		return nil, badDocument("%s", renderErr.Reason)
	} else if err != nil {
		return nil, err
	}
	return decodeJSON(merged.Bytes)
}
