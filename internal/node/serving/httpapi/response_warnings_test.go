package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// Warnings have a time budget, so these tests use a fake clock.

func TestSyntaxWarningHidesUnreadableAndSensitiveNames(t *testing.T) {
	for _, c := range []struct {
		name, key       string
		mayRead, quotes bool
	}{
		{name: "readable", key: "app/a.yaml", mayRead: true, quotes: true},
		{name: "unreadable", key: "app/a.yaml"},
		{name: "sensitive", key: "secrets/a.yaml", mayRead: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := withSecrets(t)
				broken := a.put(c.key, "hunter2: 1\nhunter2: 2")
				a.put(c.key, "{}")
				if !c.mayRead {
					a.protect(access.Enforced, access.Write, access.Rollback)
				}
				got := a.app(jsonPost("/v1/rollback/pay", fmt.Sprintf(`{"to":%d}`, broken)))
				got.want(t, 200, "-")
				warning := got.header.Get("Conclave-Warning")
				if !strings.Contains(warning, "appears twice") || strings.Contains(got.content(), "hunter2") != c.quotes {
					t.Errorf("the rollback got %s, want a warning that quotes the repeated field: %t", got.content(), c.quotes)
				}
			})
		})
	}
}

func TestEmptiedWarningHidesUnreadableOldValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// warnings returns the warnings for a write that empties the key.
		warnings := func(old string, rights ...access.Right) string {
			a := newEnforcedAPI(t, rights...)
			a.put("password", old)
			got := a.app(writeOf("password", ""))
			got.want(t, 200, "-")
			return strings.Join(got.header.Values("Conclave-Warning"), "|")
		}
		ofContent, ofBlank := warnings("hunter2", access.Write, access.Read), warnings(" ", access.Write, access.Read)
		if !strings.Contains(ofContent, "is empty now") || ofBlank != "" {
			t.Errorf("with read: got %q after content and %q after a blank, want only the first", ofContent, ofBlank)
		}
		ofContent, ofBlank = warnings("hunter2", access.Write), warnings(" ", access.Write)
		if ofContent != ofBlank {
			t.Errorf("without read: got %q after content and %q after a blank, want the same", ofContent, ofBlank)
		}
	})
}
