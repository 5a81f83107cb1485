package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAdviceForDeniedWatchMentionsRevocation(t *testing.T) {
	if got := deniedAdvice(new(Env), &client.Error{Code: client.CodeForbidden}); !strings.Contains(got, "revoked") {
		t.Errorf("the advice is %q", got)
	}
}

func TestAdviceForRefusedRetryListsCauses(t *testing.T) {
	for cause, failure := range map[string]*client.Error{
		"db.yaml is emptied": {Code: client.CodeHarmful, Harms: []client.Harm{{Message: "db.yaml is emptied"}}},
		"pool is too large":  {Code: client.CodeSchema, Violations: []client.Violation{{Message: "pool is too large"}}},
	} {
		failure.Outcome = client.Unknown
		if got := failureAdvice(new(Env), new(cobra.Command), failure); !strings.Contains(got, cause) {
			t.Errorf("failureAdvice(%s) = %q, want %q in it", failure.Code, got, cause)
		}
	}
}
