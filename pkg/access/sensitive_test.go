package access_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
)

func sensitivePolicy(prefixes ...string) *access.Policy {
	return access.NewPolicy(map[string]*access.Document{"pay": {Sensitive: prefixes}})
}

func TestANeedThatOverlapsASensitivePrefixIsEnforced(t *testing.T) {
	p := sensitivePolicy("secrets/", "db/pass")
	for _, test := range []struct {
		need access.Need
		want string
	}{
		{access.Need{Right: access.Read, Name: "secrets/a"}, "pay/secrets/"},
		{access.Need{Right: access.Write, Name: "db/password"}, "pay/db/pass"},
		{access.Need{Right: access.Read, Name: "secrets"}, ""},
		{access.Need{Right: access.Read, Name: "db/url"}, ""},
		{access.Need{Right: access.Read, Name: "sec", Prefix: true}, "pay/secrets/"},
		{access.Need{Right: access.Rollback, Name: "secrets/a/", Prefix: true}, "pay/secrets/"},
		{access.Need{Right: access.Read, Name: "db/u", Prefix: true}, ""},
		{access.Need{Right: access.Schemas, Prefix: true}, "pay/db/pass, pay/secrets/"},
		{access.Need{Right: access.Settings, Prefix: true}, ""},
	} {
		test.need.Namespace = "pay"
		header, passes := p.FormatSensitive([]access.Need{test.need, test.need}),
			p.Decide(access.Anonymous, test.need).Passes()
		if header != test.want || passes != (test.want == "") {
			t.Errorf("%v: header %q, passes %v; want %q", test.need, header, passes, test.want)
		}
		if test.need.Namespace = "shop"; !p.Decide(access.Anonymous, test.need).Passes() {
			t.Errorf("%v is refused", test.need)
		}
	}
}

func TestTheSensitiveHeaderCarriesAnyPrefixWithinItsLimit(t *testing.T) {
	all := []access.Need{{Right: access.Read, Namespace: "pay", Prefix: true}}
	header := sensitivePolicy("", `a b,c+d%"ü/`).FormatSensitive(all)
	if want := "pay/, pay/a%20b%2Cc%2Bd%25%22%C3%BC/"; header != want {
		t.Errorf("header %q, want %q", header, want)
	}
	for header, want := range map[string][]string{
		header: {"pay/", `pay/a b,c+d%"ü/`}, "": nil, "*": {"*"}, "pay/%zz": {"*"}, "pay": {"*"},
	} {
		if got := access.ParseSensitive(header); !slices.Equal(got, want) {
			t.Errorf("%q gives %q, want %q", header, got, want)
		}
	}
	if header := sensitivePolicy(strings.Repeat("ü", 256), strings.Repeat("ä", 256)).
		FormatSensitive(all); header != access.AllSensitive {
		t.Errorf("a header of %d bytes", len(header))
	}
}

func TestSensitivePrefixesAreCheckedAndInherited(t *testing.T) {
	var many []string
	for i := range access.MaxSensitive + 1 {
		many = append(many, fmt.Sprintf(`"p%d/"`, i))
	}
	for list, want := range map[string]string{
		strings.Join(many[1:], ","): "", `"", "db/pass"`: "",
		strings.Join(many, ","): "the limit is 16", `"a", "a"`: "sensitive[1]: \"a\" is listed twice",
		`null`:    "sensitive[0] is null",
		`"*.key"`: "no wildcards", `"/secrets/"`: "matches no key",
		`"secrets/ "`: "ends with a space", `"a\nb"`: "control characters",
	} {
		_, err := access.Parse("pay", []byte(`{"sensitive": [`+list+`]}`))
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", list, err, want)
		}
	}
	if _, err := access.Parse("", []byte(`{"sensitive": ["a/"]}`)); err == nil {
		t.Error("the store's document took a sensitive prefix")
	}
	for text, want := range map[string]int{`{}`: 1, `{"sensitive": null}`: 1, `{"sensitive": []}`: 0} {
		d, err := access.Parse("pay", []byte(text))
		if err != nil || len(d.Inherit(&access.Document{Sensitive: []string{"a/"}}).Sensitive) != want {
			t.Errorf("%s: %v, want %d prefixes", text, err, want)
		}
	}
}
