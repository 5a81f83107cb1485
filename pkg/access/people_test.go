package access_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestNamesOfPeopleAndTeams(t *testing.T) {
	for who, valid := range map[string]bool{
		"person:alice@example.com": true, "person:o'neil@example.com": true,
		"person:zoë": true, "person:a_b.com#EXT#@c.com": true,
		"team:pay": true, "team:/eng/on call": true, "team:CN=pay,OU=groups": true,
		"person:": false, "person:a b": false, "person:a\nb": false, "person:\x1b[2J": false,
		"person:a\u202eb": false, "person:a\u3164": false,
		"person:<b>": false, "person:a\xff": false, "person:" + strings.Repeat("a", 254): false,
		"team:": false, "team: pay": false, "team:a\nteam:b": false, "team:a\u200bb": false, "team:a\ufffd": false,
	} {
		if err := access.CheckSubject(who); (err == nil) != valid {
			t.Errorf("CheckSubject(%q) = %v", who, err)
		}
	}
	if got := access.NewTeams("b", "x\nteam:admins", "a b", "b", "").Names(); !slices.Equal(got, []string{"a b", "b"}) {
		t.Errorf("teams: %q", got)
	}
}

func TestTeamsGiveRights(t *testing.T) {
	d, err := access.Parse("", []byte(`{"mode": "enforced", "groups": {"ops": ["team:/eng/on call"], "pay": ["token:ci"]},
		"rules": [{"who": ["team:pay"], "may": ["read"], "keys": [""]}, {"who": ["group:ops"], "may": ["write"], "keys": [""]},
			{"who": ["group:pay", "user:alice"], "may": ["access"], "keys": [""]}, {"who": ["person:alice"], "may": ["schemas"], "keys": [""]}],
		"revocations": [{"who": "person:alice", "issuedBefore": "2030-01-01T00:00:00Z"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	policy := access.NewPolicy(map[string]*access.Document{"": d})
	alice := access.Caller{Name: "person:alice", Teams: access.NewTeams("pay", "/eng/on call")}
	bob := access.Caller{Name: "person:bob", Teams: access.NewTeams("payroll", "ops")}
	for right, want := range map[access.Right]bool{
		access.Read: true, access.Write: true, access.Schemas: true, access.Access: false,
	} {
		need := access.Need{Right: right, Namespace: "pay"}
		if policy.DecideFor(alice, need).Allowed != want || policy.DecideFor(bob, need).Allowed {
			t.Errorf("wrong decision on %s", right)
		}
	}
	if !slices.Equal(policy.GroupsOf(alice), []string{"ops"}) ||
		len(policy.GrantsFor(alice, "pay")) != 3 || len(policy.GroupsOf(bob)) != 0 {
		t.Errorf("groups %v, grants %v", policy.GroupsOf(alice), policy.GrantsFor(alice, "pay"))
	}
	if !policy.Matches([]string{"team:pay"}, alice) || policy.Matches([]string{"team:pay", "group:ops"}, bob) {
		t.Error("wrong match")
	}
	revoked := policy.Revoked(alice)
	if alice.Issued = time.Date(2031, 1, 1, 0, 0, 0, 0, time.UTC); !revoked ||
		policy.Revoked(alice) || policy.Revoked(bob) {
		t.Error("a revocation must cover only the person's earlier tokens")
	}
}
