package remedy_test

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/access"
)

func TestAuthorsAreThoseOfAnAssertion(t *testing.T) {
	for kind, prefix := range map[string]string{
		access.ConfigSets: remedy.ConfigSetAuthor, access.ConfigChannels: remedy.ConfigChannelAuthor,
	} {
		got := access.Assertion{Kind: kind, Namespace: "pay", Name: "db"}.Caller().Resource
		if want := prefix + "pay/db"; got != want {
			t.Errorf("the author of %s is %q, want %q", kind, got, want)
		}
	}
}
