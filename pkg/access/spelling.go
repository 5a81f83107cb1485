package access

import (
	"slices"
	"strings"
)

// Misspelled explains a need that no rule allows. It returns a subject, of a rule or of one of
// its groups, that would allow the need if letter case didn't count. Without one, it returns "".
func (p *Policy) Misspelled(caller Caller, need Need) string {
	var subjects []string
	expanded := map[string]bool{}
	for _, rules := range p.rulesFor(need.Namespace) {
		for _, rule := range rules {
			if !slices.Contains(rule.May, need.Right) || !slices.ContainsFunc(rule.Keys, need.coveredBy) {
				continue
			}
			subjects = append(subjects, rule.Who...)
			for _, who := range rule.Who {
				if group, ok := strings.CutPrefix(who, "group:"); ok && !expanded[group] {
					subjects, expanded[group] = append(subjects, p.store.Groups[group]...), true
				}
			}
		}
	}
	for _, subject := range subjects {
		if namesInAnyCase(subject, &caller) && !names(subject, &caller) {
			return subject
		}
	}
	return ""
}

// namesInAnyCase reports whether a subject is the caller or one of its teams, in any letter case.
func namesInAnyCase(subject string, caller *Caller) bool {
	if strings.HasPrefix(subject, TeamPrefix) {
		for team := range caller.Teams.subjects() {
			if strings.EqualFold(subject, team) {
				return true
			}
		}
	}
	return strings.EqualFold(subject, caller.Name)
}
