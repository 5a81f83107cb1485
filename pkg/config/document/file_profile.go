package document

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// This file selects documents by Spring profile, as Spring Boot does. In this source file, the second document
// has a condition, so pool is 32 with the profile prod, and 8 with any other:
//
//	pool: 8
//	---
//	spring.config.activate.on-profile: prod
//	pool: 32

// The properties with which Spring Boot selects documents. Versions before 2.4 use legacyOnProfile.
const (
	activatePrefix  = "spring.config.activate."
	onProfile       = activatePrefix + "on-profile"
	legacyOnProfile = "spring.profiles"
	onPlatform      = activatePrefix + "on-cloud-platform"
)

// visitProperty visits the scalars and lists whose flat name starts with a prefix, in any mix of dots and
// nesting. It passes the rest of the name. With the prefix "a.b.", both {a: {b: {c: 1}}} and {a.b.c: 1} give the
// rest "c".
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

// allConditions returns every field that ties the document to profiles, even one that a later line repeats. Only
// YAML and properties, the formats of Spring Boot, have conditions.
func (doc *sourceDocument) allConditions() []*node {
	if doc.format != YAML && doc.format != Properties {
		return nil
	}
	return slices.Concat(doc.activationValues(onProfile), doc.root.property(legacyOnProfile))
}

// activationValues returns the values of the property onProfile or onPlatform. With usesSpringRules, it accepts
// every spelling that Spring Boot does, such as "onProfile" for "on-profile". Otherwise it needs the exact name.
func (doc *sourceDocument) activationValues(name string) (values []*node) {
	if !doc.usesSpringRules {
		return doc.root.property(name)
	}
	doc.root.visitProperty(activatePrefix, func(rest string, value *node) {
		rest, _, _ = strings.Cut(rest, "[")
		if relaxedName(activatePrefix+rest) == relaxedName(name) {
			values = append(values, value)
		}
	})
	return values
}

// effectiveConditions returns the conditions that decide whether the document is active. A properties file may
// repeat a line, as in on-profile=dev and then on-profile=prod. With usesSpringRules only prod counts, and
// otherwise both do.
func (doc *sourceDocument) effectiveConditions() []*node {
	conditions, last := doc.allConditions(), map[string]*node{}
	for _, c := range conditions {
		last[c.name] = c
	}
	return slices.DeleteFunc(conditions, func(c *node) bool {
		return doc.usesSpringRules && doc.format == Properties && last[c.name] != c
	})
}

// chooseConditionRules sets usesSpringRules for each document. Call it before selecting documents. There are two
// ways to read conditions:
//
//   - The old rules, of release 0.3.0, recognize only the exact name on-profile, and use every repetition of it.
//   - Spring Boot's rules accept other spellings, and use only the last repetition.
//
// Old and new servers must render the same bytes during an upgrade. So where the rules differ, a document keeps
// the old rules, with a warning, until the store reaches the feature level of fixCondition.
func (f *fileMerge) chooseConditionRules() {
	for _, doc := range f.documents {
		if doc.format != YAML && doc.format != Properties {
			continue
		}
		// Read the conditions twice: under the old rules, and then with the flag set, under Spring Boot's. Each
		// case below gives the flag its final value.
		oldConditions, oldPlatformCount := doc.effectiveConditions(), len(doc.activationValues(onPlatform))
		doc.usesSpringRules = true
		springConditions := slices.Concat(doc.allConditions(), doc.activationValues(onPlatform))
		switch {
		// Both sets of rules agree.
		case len(springConditions) == 0,
			slices.Equal(oldConditions, doc.effectiveConditions()) && oldPlatformCount == len(doc.activationValues(onPlatform)):
			doc.usesSpringRules = false
		// Without a profile, selectDocuments refuses a document with a condition. Spring Boot's rules may find
		// one that the old rules missed, so keep the old rules: a render that worked must still work.
		case f.options.Profile == "":
			doc.usesSpringRules = false
			f.warn(springConditions[0], "the document depends on a profile, but the result has its fields; set profile, such as prod or default")
		default:
			doc.usesSpringRules = f.fixEnabledElseWarn(springConditions[0], fixCondition)
			// Warn if the document spells its condition in two ways, which suggests two documents without a
			// valid separator. The items of a list, such as on-profile[1], don't count.
			if spellings := doc.activationValues(onProfile); slices.ContainsFunc(spellings,
				func(c *node) bool { return c.name != spellings[0].name && !strings.Contains(c.name, "[") }) {
				f.warn(spellings[0], "the document has two conditions, and Spring Boot would use only one; check the #--- between them")
			}
		}
	}
}

func isConditional(doc *sourceDocument) bool { return len(doc.allConditions()) > 0 }

// listedNames returns the items of lists and of comma-separated scalars, trimmed and without empty items. Both
// [prod, eu] and "prod, eu" give prod and eu.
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

// selectDocuments returns the documents that the profile selects, and removes their conditions. Without a
// profile, nothing can select among documents. Each source file must then have at most one document, without a
// condition.
func (f *fileMerge) selectDocuments() (active []*sourceDocument, err error) {
	second := f.secondUnconditionalDocument()
	if f.options.Profile == "" {
		if second != nil {
			return nil, second.errorf("another document starts here; read the file from one layer without a format, or split it. " +
				"The profile default would merge its documents into one, as Spring Boot does")
		}
		for i, doc := range f.documents {
			if i > 0 && doc.source == f.documents[i-1].source {
				return nil, doc.root.errorf("another document starts here; select among them with profile, such as prod or default")
			} else if conditions := doc.allConditions(); len(conditions) > 0 {
				return nil, conditions[0].errorf("the document depends on a profile; set profile, such as prod or default")
			}
		}
		return f.documents, nil
	}
	if err := f.checkProfileBytes(); err != nil {
		return nil, err
	}
	if second != nil {
		f.warn(second, warnOneDocument)
	}
	f.warnOfConditionalDefault()
	profiles, addingFields := f.activeProfiles()
	f.checkProfiles(profiles, addingFields)
	for _, doc := range f.documents {
		conditions := doc.allConditions()
		expressions := listedNames(doc.effectiveConditions()...)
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
		if platform := doc.activationValues(onPlatform); len(platform) > 0 {
			return nil, platform[0].errorf("only the program knows its cloud platform; use on-profile instead")
		}
		// A condition that stayed in the merged file would apply to all of its fields.
		doc.root.remove(conditions)
		active = append(active, doc)
	}
	return active, nil
}

// secondUnconditionalDocument looks for a YAML file with several documents and no condition, and returns the
// root of its second document, or nil. Such a file is usually a list of manifests, which a merge would destroy.
func (f *fileMerge) secondUnconditionalDocument() *node {
	conditional := map[*Part]bool{}
	for _, doc := range f.documents {
		conditional[doc.source] = conditional[doc.source] || isConditional(doc)
	}
	for i, doc := range f.documents {
		if i > 0 && doc.source == f.documents[i-1].source && doc.format == YAML && !conditional[doc.source] {
			return doc.root
		}
	}
	return nil
}

// maxConditionBytes limits the profile names in all sources together.
const maxConditionBytes = 64 << 10

// checkProfileBytes returns an error if the profile properties of all sources exceed maxConditionBytes.
func (f *fileMerge) checkProfileBytes() (err error) {
	var size documentSize
	for _, doc := range f.documents {
		// visitProperty doesn't descend below its prefix, so each level of nesting needs its own prefix. measure
		// adds the length of the value to size.
		for _, prefix := range []string{activatePrefix, legacyOnProfile, legacyOnProfile + ".", legacyOnProfile + ".group."} {
			doc.root.visitProperty(prefix, func(_ string, value *node) {
				if err == nil && (value.measure(YAML, &size, 0) != nil || size.textBytes > maxConditionBytes) {
					err = value.errorf("the names of profiles exceed %d bytes together; use fewer", maxConditionBytes)
				}
			})
		}
	}
	return err
}

// activeProfiles returns the profiles in the options, plus the profiles that spring.profiles.include and
// spring.profiles.group add in unconditional documents. For example, spring.profiles.group.prod: [db, mq] makes
// prod activate db and mq too. addingFields holds the fields that add profiles, for warnings.
func (f *fileMerge) activeProfiles() (active map[string]bool, addingFields []*node) {
	groups := map[string][]*node{}
	for _, doc := range f.documents {
		if isConditional(doc) {
			continue
		}
		addingFields = append(addingFields, doc.root.property("spring.profiles.include")...)
		// Within a document, the items prod[0] and prod[1] add up to one group. A later document's definition of
		// the group replaces an earlier one.
		groupsInDocument := map[string][]*node{}
		doc.root.visitProperty("spring.profiles.group.", func(rest string, value *node) {
			name, _, _ := strings.Cut(rest, "[")
			groupsInDocument[name] = append(groupsInDocument[name], value)
			groups[name] = groupsInDocument[name]
		})
	}
	requested := listedNames(&node{text: f.options.Profile})
	// With the profile "default", the profiles that the files declare replace the requested one. That changes
	// the output of older releases, so it waits for a feature level.
	if declared := f.declaredProfiles(addingFields); len(declared) > 0 &&
		f.fixEnabledElseWarn(declared[0], fixDeclaredProfiles) {
		requested = nil
		addingFields = declared
	}
	active = map[string]bool{}
	// Activate each profile, and queue the members of the group with its name.
	for pending := append(requested, listedNames(addingFields...)...); len(pending) > 0; pending = pending[1:] {
		if name := pending[0]; !active[name] {
			active[name], pending, addingFields =
				true, append(pending, listedNames(groups[name]...)...), append(addingFields, groups[name]...)
		}
	}
	return active, addingFields
}

// declaredProfiles returns the fields with which the files choose their profiles. The option Profile "default"
// stands for a program that starts without profiles. Spring Boot then uses spring.profiles.active and
// spring.profiles.include, whose values the caller passes as included. If they name no profile, it uses
// spring.profiles.default.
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
	for _, doc := range f.documents {
		values := doc.root.property("spring.profiles.default")
		if len(values) > 0 && isConditional(doc) {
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
	for _, doc := range slices.Backward(f.documents) {
		values := doc.root.property(name)
		if len(values) == 0 || isConditional(doc) {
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
		removedBelow := member.kind == kindObject && member.removeSet(set)
		gone := set[member] || (removedBelow && member.isEmpty())
		removed = removed || removedBelow || gone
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
	for previousOperator := ""; len(e.tokens) > 0 && e.tokens[0] != ")"; {
		operator := e.next()
		e.invalid = e.invalid || (operator != "&" && operator != "|") ||
			(previousOperator != "" && operator != previousOperator)
		previousOperator = operator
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
