package cli

import (
	"strings"
	"testing"
)

func TestAccessWarnsOfMistypedNames(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay k --value 1", "", 0, "")
	g.want("access set -", "groups: {team: ['token:app']}", 0, "")
	g.want("access mode pya enforced", "", 0, `"pya" has no keys`)
	g.want("whoami", "", 0, "some namespaces may be open")
	rule := func(who string) string { return "rules: [{who: ['" + who + "'], may: [read], keys: ['']}]" }
	for _, who := range []string{"group:taem", "token:apq"} {
		g.want("access set pay -", rule(who), 0, who+" doesn't exist")
	}
	for _, who := range []string{"group:team", "token:app", "user:deploy"} {
		g.want("access set pay -", "{}", 0, "")
		got := g.want("access set pay -", rule(who), 0, "")
		if got.err != `conclave: the file adds the rule {"who":["`+who+`"],"may":["read"],"keys":[""]}`+"\n" {
			t.Errorf("access set for %s printed %q, want no warning", who, got.err)
		}
	}
}

func TestEditsAndTheStoreDocumentWarnOfMistypedNames(t *testing.T) {
	g := newAPIFixture(t)
	const rule = "rules: [{who: ['group:team'], may: [read], keys: ['']}]\n"
	g.save("editor", "#!/bin/sh\ncat >> \"$1\"\n")
	g.env["EDITOR"] = "./editor"
	for _, line := range []string{"access edit pay", "access edit", "access set -"} {
		g.want(line, rule, 0, "group:team doesn't exist")
	}
	got := g.want("access set - --dry-run", rule+"groups: {team: ['token:app', 'token:apq']}",
		0, "token:apq doesn't exist")
	if strings.Count(got.err, "doesn't exist") != 1 {
		t.Errorf("a defined name got a warning: %s", got.err)
	}
}
