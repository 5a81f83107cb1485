package document

import (
	"slices"
	"strings"
)

// This file finds the conditions of a document: the fields that tie it to Spring profiles, such as
// spring.config.activate.on-profile: prod. selectDocuments evaluates them.

// The properties with which Spring Boot selects documents. Versions before 2.4 use legacyOnProfile.
const (
	activatePrefix  = "spring.config.activate."
	onProfile       = activatePrefix + "on-profile"
	legacyOnProfile = "spring.profiles"
	onPlatform      = activatePrefix + "on-cloud-platform"
)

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
		if !doc.format.hasProfiles() {
			continue
		}
		condition, rulesDiffer := doc.compareConditionRules()
		if !rulesDiffer {
			continue
		}
		if f.options.Profile == "" {
			// Without a profile, selectDocuments refuses a document with a condition. Spring Boot's rules may find one
			// that the old rules missed, so keep the old rules: a render that worked must still work.
			f.warn(condition, "the document depends on a profile, but the result has its fields; set profile, such as prod or default")
			continue
		}
		doc.usesSpringRules = f.fixEnabledElseWarn(condition, fixCondition)
		f.warnOfTwoConditions(doc)
	}
}

// compareConditionRules reports whether Spring Boot's rules find other conditions in the document than the old rules,
// which it still uses. It also returns the first condition under Spring Boot's rules.
func (doc *sourceDocument) compareConditionRules() (first *node, differ bool) {
	asSpring := *doc
	asSpring.usesSpringRules = true
	platforms := asSpring.activationValues(onPlatform)
	conditions := slices.Concat(asSpring.allConditions(), platforms)
	if len(conditions) == 0 {
		return nil, false
	}
	profilesDiffer := !slices.Equal(doc.effectiveConditions(), asSpring.effectiveConditions())
	platformsDiffer := len(doc.activationValues(onPlatform)) != len(platforms)
	return conditions[0], profilesDiffer || platformsDiffer
}

// warnOfTwoConditions warns if a document spells its condition in two ways, which suggests two documents without a
// valid separator.
func (f *fileMerge) warnOfTwoConditions(doc *sourceDocument) {
	conditions := doc.activationValues(onProfile)
	for _, condition := range conditions {
		isListItem := strings.Contains(condition.name, "[") // as in on-profile[1]
		if condition.name != conditions[0].name && !isListItem {
			f.warn(conditions[0], "the document has two conditions, and Spring Boot would use only one; check the #--- between them")
			return
		}
	}
}

func isConditional(doc *sourceDocument) bool { return len(doc.allConditions()) > 0 }

// allConditions returns every field that ties the document to profiles, even one that a later line repeats. Only
// YAML and properties, the formats of Spring Boot, have conditions.
func (doc *sourceDocument) allConditions() []*node {
	if !doc.format.hasProfiles() {
		return nil
	}
	return slices.Concat(doc.activationValues(onProfile), doc.root.property(legacyOnProfile))
}

// effectiveConditions returns the conditions that decide whether the document is active. A properties file may
// repeat a line, as in on-profile=dev and then on-profile=prod. With usesSpringRules only prod counts, and
// otherwise both do.
func (doc *sourceDocument) effectiveConditions() []*node {
	conditions := doc.allConditions()
	if !doc.usesSpringRules || doc.format != Properties {
		return conditions
	}
	lastByName := map[string]*node{}
	for _, c := range conditions {
		lastByName[c.name] = c
	}
	return slices.DeleteFunc(conditions, func(c *node) bool { return lastByName[c.name] != c })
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

// property returns the values of a property: one, or several if it is written as name[0].
func (n *node) property(name string) (values []*node) {
	n.visitProperty(name, func(rest string, value *node) {
		if rest == "" || rest[0] == '[' {
			values = append(values, value)
		}
	})
	return values
}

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
