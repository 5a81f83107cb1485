package tree

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/springboot"
)

// This file finds the conditions of a document: the fields that tie it to Spring profiles, such as
// spring.config.activate.on-profile: prod. selectDocuments evaluates them.

// CompareConditionRules reports whether Spring Boot's rules find other conditions in the document than the exact
// rules, which it still uses. It also returns the first condition under Spring Boot's rules.
func (doc *Document) CompareConditionRules() (first *Node, differ bool) {
	asSpring := *doc
	asSpring.UsesSpringRules = true
	platforms := asSpring.ActivationValues(springboot.OnPlatform)
	conditions := slices.Concat(asSpring.AllConditions(), platforms)
	if len(conditions) == 0 {
		return nil, false
	}
	profilesDiffer := !slices.Equal(doc.EffectiveConditions(), asSpring.EffectiveConditions())
	platformsDiffer := len(doc.ActivationValues(springboot.OnPlatform)) != len(platforms)
	return conditions[0], profilesDiffer || platformsDiffer
}

// IsConditional reports whether a document depends on a profile.
func IsConditional(doc *Document) bool { return len(doc.AllConditions()) > 0 }

// AllConditions returns every field that ties the document to profiles, even a field that a later line repeats. Only
// YAML and properties, the formats of Spring Boot, have conditions.
func (doc *Document) AllConditions() []*Node {
	if !docmodel.HasProfiles(doc.Format) {
		return nil
	}
	return slices.Concat(doc.ActivationValues(springboot.OnProfile), doc.Root.Property(springboot.LegacyOnProfile))
}

// EffectiveConditions returns the conditions that decide whether the document is active. A properties file may
// repeat a line, as in on-profile=dev and then on-profile=prod. With UsesSpringRules only prod counts, and
// otherwise both do.
func (doc *Document) EffectiveConditions() []*Node {
	conditions := doc.AllConditions()
	if !doc.UsesSpringRules || doc.Format != docmodel.Properties {
		return conditions
	}
	lastByName := map[string]*Node{}
	for _, c := range conditions {
		lastByName[c.Name] = c
	}
	return slices.DeleteFunc(conditions, func(c *Node) bool { return lastByName[c.Name] != c })
}

// ActivationValues returns the values of springboot.OnProfile or springboot.OnPlatform. With UsesSpringRules, it
// accepts every spelling that Spring Boot does, such as "OnProfile" for "on-profile". Otherwise it needs the exact
// name.
func (doc *Document) ActivationValues(name string) (values []*Node) {
	if !doc.UsesSpringRules {
		return doc.Root.Property(name)
	}
	doc.Root.VisitProperty(springboot.ActivatePrefix, func(rest string, value *Node) {
		if springboot.IsSpellingOf(springboot.ActivatePrefix+rest, name) {
			values = append(values, value)
		}
	})
	return values
}

// Property returns the values of a property: one, or several if it is written as name[0].
func (n *Node) Property(name string) (values []*Node) {
	n.VisitProperty(name, func(rest string, value *Node) {
		if rest == "" || rest[0] == '[' {
			values = append(values, value)
		}
	})
	return values
}

// VisitProperty visits the scalars and lists whose flat name starts with a prefix, in any mix of dots and
// nesting. It passes the rest of the name. With the prefix "a.b.", both {a: {b: {c: 1}}} and {a.b.c: 1} give the
// rest "c".
func (n *Node) VisitProperty(prefix string, visit func(rest string, value *Node)) {
	if n.Kind != KindObject {
		return
	}
	for member := range n.LiveChildren() {
		if rest, ok := strings.CutPrefix(member.Name, prefix); ok && member.Kind != KindObject {
			visit(rest, member)
		} else if below, ok := strings.CutPrefix(prefix, member.Name+"."); ok {
			member.VisitProperty(below, visit)
		}
	}
}
