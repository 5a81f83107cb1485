package identity

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestAClaimIsANameOrAPath(t *testing.T) {
	type object = map[string]any
	f, p := withProvider(t)
	token := p.Token(email, nil,
		claim("realm_access", object{"roles": []string{"realm"}}),
		claim("resource_access", object{"cfg.shop": object{"roles": []string{"client"}}}),
		claim("https://example.com/groups", []string{"url"}), claim("a.b", "flat"),
		claim("a", object{"b": "nested"}), claim("profile", object{"login": "al"}))
	p.Config.NameClaim = "profile.login"
	for path, team := range map[string]string{
		"realm_access.roles": "realm", "resource_access.cfg.shop.roles": "client",
		"https://example.com/groups": "url", "a.b": "flat",
		"realm_access.role": "", "realm_access.roles.0": "", "realm_access.": "", "groups": "",
	} {
		p.Config.GroupsClaim = path
		f.publish(p.Trust)
		f.tick(0)
		caller := f.accepts(withBearer(token), "person:al")
		if warning := Warning(caller); caller.Teams != access.NewTeams(team) ||
			strings.Contains(warning, "lacks the claim "+path+";") != (team == "") {
			t.Errorf("%s: teams %q, warning %q", path, caller.Teams.Names(), warning)
		}
	}
}

func TestAMissingClaimIsNamedWithItsSetting(t *testing.T) {
	f, p := withProvider(t)
	f.tick(0)
	for name, cause := range map[string]Cause{"email": Name, "email_verified": UnverifiedEmail} {
		detail := f.refuses(withBearer(p.Token(email, nil, claim(name, nil))), cause).Detail
		if !strings.Contains(detail, "lacks the claim "+name+";") || !strings.Contains(detail, "conformIdTokenClaims") {
			t.Errorf("without %s: %s", name, detail)
		}
	}
	if warning := Warning(f.accepts(withBearer(p.Token(email, []string{})), alice)); warning != "" {
		t.Errorf("an empty list of groups: %s", warning)
	}
}
