package cli

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A refusal of a retry doesn't prove that the first attempt had no effect.
func TestExitStatusOfRefusalFollowsOutcome(t *testing.T) {
	for outcome, want := range map[client.Outcome]int{client.Rejected: exitUsage, client.Unknown: exitUnknown} {
		if got := exitStatus(&client.Error{Code: client.CodeHarmful, Outcome: outcome}); got != want {
			t.Errorf("exitStatus(%s refusal) = %d, want %d", outcome, got, want)
		}
	}
}
