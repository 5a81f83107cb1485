package access

import "strings"

// Misspelled helps to explain a denied request. It returns a subject, from a rule or one of its groups, that
// would give the caller the permission if letter case were ignored. It returns "" if there is none.
func (p *Policy) Misspelled(caller Caller, need Need) string {
	var subjects []string
	expanded := map[string]bool{}
	for _, rules := range p.rulesFor(need.Namespace) {
		for _, rule := range rules {
			if !need.grantedBy(&rule) {
				continue
			}
			subjects = append(subjects, rule.Who...)
			for _, who := range rule.Who {
				if group, ok := strings.CutPrefix(who, "group:"); ok && !expanded[group] {
					subjects = append(subjects, p.store.Groups[group]...)
					expanded[group] = true
				}
			}
		}
	}
	for _, subject := range subjects {
		if subjectMatchesFold(subject, &caller) && !subjectMatches(subject, &caller) {
			return subject
		}
	}
	return ""
}

// subjectMatchesFold reports whether a subject is the caller or one of its teams, in any letter case.
func subjectMatchesFold(subject string, caller *Caller) bool {
	if strings.HasPrefix(subject, TeamPrefix) {
		for team := range caller.Teams.subjects() {
			if strings.EqualFold(subject, team) {
				return true
			}
		}
	}
	return strings.EqualFold(subject, caller.Name)
}
