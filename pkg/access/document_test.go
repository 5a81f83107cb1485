package access

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func ruleJSON(who, may, key string) string {
	return fmt.Sprintf(`{"rules":[{"who":[%q],"may":[%q],"keys":[%q]}]}`, who, may, key)
}

func TestParseErrors(t *testing.T) {
	for _, c := range [][2]string{
		{"", "a document looks like"},
		{"null", "one JSON object"},
		{"{}{}", "one JSON object"},
		{"{\n\n,}", "line 3"},
		{`{"deny":[]}`, `unknown field "deny"`},
		// The path starts with "rules", and Go 1.27 also names the index.
		{`{"rules":[{"who":"x"}]}`, "rules."},
		{`{"rules":[{"who":"x"}]}`, ".who can't be a JSON string"},
		{`{"rules":[{"who":["user:u"],"may":["read"],"keys":["a",null]}]}`, "rules[0]: keys[1] is null"},
		{`{"mode":"enforced","Mode":"open"}`, `duplicate field "Mode" repeats "mode"`},
		{`{"rules":[{"who":["user:u"],"may":["read"],"keys":["a"],"\u212aeys":[""]}]}`, `repeats "keys"`},
		{`{"groups":{"ops":[],"ops":["user:u"]}}`, `duplicate field "ops"`},
		{`{"mode":"on"}`, "use open, report or enforced"},
		{`{"rules":[{}]}`, "rules[0]: who, may and keys"},
		{ruleJSON("system:serviceaccount:a:b", "read", ""), "use serviceaccount:NAMESPACE/NAME"},
		{ruleJSON("user:u\n", "read", ""), "not a subject"},
		{ruleJSON("admin", "read", ""), "always has every right"},
		{ruleJSON("user:u", "delete", ""), "may[0]"},
		{ruleJSON("user:u", "read", "db/*"), "no wildcards"},
		{ruleJSON("user:u", "read", "/"), "matches no key"},
		{ruleJSON("user:u", "access", "db/"), "whole namespace"},
		{ruleJSON("anonymous", "access", ""), "anonymous can't"},
		{`{"groups":{"g":["anonymous"]}}`, "groups: g[0]"},
		{`{"groups":{"g":["group:g"]}}`, "only valid in a rule"},
		{`{"tokens":[{"name":"ci","sha256":"secret"}]}`, "64 lowercase"},
		{`{"revocations":[{"who":"user:u"}]}`, "needs who and issuedBefore"},
		{`{"rules":[{}` + strings.Repeat(",{}", MaxRules) + "]}", "the limit is 1000"},
		{"{}" + strings.Repeat(" ", MaxDocumentBytes), "the limit is 262144"},
	} {
		if _, err := Parse("", []byte(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80q: got %v, want %q", c[0], err, c[1])
		}
	}
	if _, err := Parse("pay", []byte(`{"groups":{"g":[]}}`)); err == nil {
		t.Error("a namespace defined a group")
	}
}

func TestParseChecksTokens(t *testing.T) {
	const noon, evening = "2026-01-01T12:00:00Z", "2026-01-01T18:00:00Z"
	token := func(name, secret, times string) string {
		return fmt.Sprintf(`{"name":%q,"sha256":%q%s}`, name, HashToken(secret), times)
	}
	issued := func(at string) string { return fmt.Sprintf(`,"issued":%q`, at) }
	expires := func(at string) string { return fmt.Sprintf(`,"expires":%q`, at) }
	valid := issued(noon) + expires(evening)
	for _, c := range []struct{ name, second, wantErr string }{
		{"same name, as in a rotation", token("ci", "second", valid), ""},
		{"same hash", token("deploy", "first", valid), "an earlier token has the same sha256"},
		{"no expiry", token("deploy", "second", issued(noon)), "a later expires"},
		{"no issue time", token("deploy", "second", expires(evening)), "needs issued"},
		{"expiry at the issue time", token("deploy", "second", issued(noon)+expires(noon)), "a later expires"},
		{"expiry before the issue time", token("deploy", "second", issued(evening)+expires(noon)), "a later expires"},
		{"invalid name", token("user:admin", "second", valid), "must be 1 to 253 letters"},
	} {
		_, err := Parse("", []byte(`{"tokens":[`+token("ci", "first", valid)+","+c.second+"]}"))
		if (err == nil) != (c.wantErr == "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: Parse = %v, want %q", c.name, err, c.wantErr)
		}
	}
}

func TestOmittedFieldsAreInheritedAndEmptyListsClear(t *testing.T) {
	current := &Document{
		Mode:        Enforced,
		MinimumMode: Report,
		Rules:       []Rule{{}},
		Tokens:      []Token{{}},
		Revocations: []Revocation{{}},
	}
	for text, want := range map[string]string{
		`{}`: "enforced report 0 1 1",
		`{"mode":"open","tokens":[],"revocations":[]}`: "open report 0 0 0",
	} {
		d, err := Parse("", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if encoded, _ := json.Marshal(d); string(encoded) != text {
			t.Errorf("%s encodes as %s", text, encoded)
		}
		d = d.Inherit(current)
		if got := fmt.Sprintf("%s %s %d %d %d",
			d.Mode, d.MinimumMode, len(d.Rules), len(d.Tokens), len(d.Revocations)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestNamespaceReturnsToTheDefaultMode(t *testing.T) {
	text := []byte(`{"mode":"default"}`)
	if _, err := Parse("", text); err == nil {
		t.Error("the store's document takes the mode default, want an error")
	}
	d, err := Parse("pay", text)
	if err != nil {
		t.Fatal(err)
	}
	for _, current := range []*Document{nil, {Mode: Open}} {
		if got := d.Inherit(current).Mode; got != "" {
			t.Errorf("Inherit(%v).Mode = %q, want none", current, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(ruleJSON("user:u", "read", "db/"))
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Parse("", []byte(text))
		if err != nil {
			return
		}
		encoded, _ := json.Marshal(d)
		if _, err := Parse("", encoded); err != nil {
			t.Fatalf("an accepted document is refused after encoding: %v", err)
		}
	})
}

func TestParseAcceptsOneFieldInAnotherCaseAndGroupsThatDifferInCase(t *testing.T) {
	d, err := Parse("", []byte(`{"Mode":"report","groups":{"ops":[],"Ops":[]}}`))
	if err != nil || d.Mode != Report || len(d.Groups) != 2 {
		t.Errorf("got %+v, %v", d, err)
	}
}
