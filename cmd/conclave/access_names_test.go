package main

import "testing"

func TestAccessWarnsOfMistypedNames(t *testing.T) {
	g := newGuarded(t)
	g.want("put pay k --value 1", "", 0, "")
	g.want("access set -", "groups: {team: ['token:app']}", 0, "")
	g.want("access mode pya enforced", "", 0, `"pya" has no keys`)
	g.want("whoami", "", 0, "some namespaces may be open")
	rule := func(who string) string { return "rules: [{who: ['" + who + "'], may: [read], keys: ['']}]" }
	for _, who := range []string{"group:taem", "token:apq"} {
		g.want("access set pay -", rule(who), 0, who+" doesn't exist")
	}
	for _, who := range []string{"group:team", "token:app", "user:deploy"} {
		if got := g.want("access set pay -", rule(who), 0, ""); got.err != "" {
			t.Errorf("%s: %s", who, got.err)
		}
	}
}
