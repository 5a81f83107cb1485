package tour

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// sentence describes the events of one round of the simulation that share a template. In a template, $who stands
// for the actors and $whom for their peers. [one|many] agrees with $who. For example, "$who [votes|vote] for
// $whom" becomes "B and C vote for A."
type sentence struct {
	template string
	actors   []string
	events   []raftscript.Event
}

// narrate groups the events of a round into sentences. It sorts them by kind, which puts causes before their
// effects.
func narrate(round []raftscript.Event, before raftscript.View) []sentence {
	slices.SortStableFunc(round, func(a, b raftscript.Event) int { return cmp.Compare(a.Kind, b.Kind) })
	var all []sentence
	for _, e := range round {
		template := describe(e, before)
		if template == "" {
			continue
		}
		i := slices.IndexFunc(all, func(s sentence) bool { return s.template == template })
		if i < 0 {
			i = len(all)
			all = append(all, sentence{template: template})
		}
		all[i].events = append(all[i].events, e)
		if e.Node != "" && !slices.Contains(all[i].actors, e.Node) {
			all[i].actors = append(all[i].actors, e.Node)
		}
	}
	return all
}

// pluralForms matches [one|many]. $1 is the singular, and $2 the plural.
var pluralForms = regexp.MustCompile(`\[([^|]*)\|([^\]]*)\]`)

// String fills in the template.
func (s sentence) String() string {
	var peers, unreached []string
	for _, e := range s.events {
		peers = append(peers, e.Peer)
		if e.Lost {
			unreached = append(unreached, e.Peer)
		}
	}
	form := "$1"
	if len(s.actors) > 1 {
		form = "$2"
	}
	text := pluralForms.ReplaceAllString(s.template, form)
	text = strings.NewReplacer("$whom", joinNames(peers), "$who", joinNames(s.actors)).Replace(text)
	switch {
	case len(unreached) == len(peers):
		text += ", but nothing arrives"
	case len(unreached) > 0:
		text += ", but can't reach " + joinNames(unreached)
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// joinNames writes distinct names as "A, B and C".
func joinNames(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}
