package access

import (
	"testing"
	"time"
)

func TestARevocationOfPeopleIgnoresLetterCase(t *testing.T) {
	now := time.Now()
	kim := Caller{Name: "person:Kim.Lée@Example.com", Teams: NewTeams("On Call"), Issued: now}
	for _, c := range []struct {
		who     string
		caller  Caller
		revoked bool
	}{
		{"person:kim.lée@example.com", kim, true},
		{"person:KIM.LÉE@EXAMPLE.COM", kim, true},
		{"team:on call", kim, true},
		{"person:kim.lee@example.com", kim, false},
		{"team:on", kim, false},
		{"person:kim.lée@example.com", Caller{Name: kim.Name, Issued: now.Add(time.Minute)}, false},
		// These are different identities, which can't just sign in again.
		{"token:ci", Caller{Name: "token:CI", Issued: now}, false},
		{"user:deploy", Caller{Name: "user:Deploy", Issued: now}, false},
	} {
		p := NewPolicy(map[string]*Document{
			"": {Revocations: []Revocation{{Who: c.who, IssuedBefore: now.Add(time.Second)}}},
		})
		if p.Revoked(c.caller) != c.revoked {
			t.Errorf("a revocation of %s: Revoked(%+v) = %v", c.who, c.caller, !c.revoked)
		}
	}
}

func TestARuleInAnotherLetterCaseAllowsNothingAndIsFound(t *testing.T) {
	rule := func(who, key string) Rule { return Rule{Who: []string{who}, May: []Right{Write}, Keys: []string{key}} }
	p := NewPolicy(map[string]*Document{
		"":    {Groups: map[string][]string{"ops": {"team:on call"}}, Rules: []Rule{rule("group:ops", "ops/")}},
		"pay": {Rules: []Rule{rule("person:kim@example.com", "db/"), rule("token:ci", "db/")}},
	})
	kim := Caller{Name: "person:Kim@example.com", Teams: NewTeams("On Call")}
	for _, c := range []struct {
		caller Caller
		need   Need
		want   string
	}{
		{kim, Need{Right: Write, Namespace: "pay", Name: "db/url"}, "person:kim@example.com"},
		{kim, Need{Right: Write, Namespace: "pay", Name: "ops/x"}, "team:on call"},
		{Caller{Name: "token:CI"}, Need{Right: Write, Namespace: "pay", Name: "db/url"}, "token:ci"},
		{kim, Need{Right: Read, Namespace: "pay", Name: "db/url"}, ""},
		{kim, Need{Right: Write, Namespace: "shop", Name: "db/url"}, ""},
		{Caller{Name: "person:lee@example.com"}, Need{Right: Write, Namespace: "pay", Name: "db/url"}, ""},
	} {
		if got := p.Misspelled(c.caller, c.need); got != c.want || p.DecideFor(c.caller, c.need).Allowed {
			t.Errorf("%s, %s: Misspelled = %q, want %q and a refusal", c.caller.Name, c.need, got, c.want)
		}
	}
}
