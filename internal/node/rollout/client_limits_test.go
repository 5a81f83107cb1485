package rollout

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
)

// The leader and its readers must agree on these values, but the decision may not import the client.
func TestLimitsEqualTheClients(t *testing.T) {
	if revertBake != client.RevertBake {
		t.Errorf("revertBake = %v, want client.RevertBake, %v", revertBake, client.RevertBake)
	}
	if readertable.MinHealthyTime != client.RescueHold {
		t.Errorf("MinHealthyTime = %v, want client.RescueHold, %v", readertable.MinHealthyTime, client.RescueHold)
	}
	for pods, wantValid := range map[int]bool{client.MaxReaderPods: true, client.MaxReaderPods + 1: false} {
		facts := client.ReaderFacts{Kind: client.KindExport, Pods: "web" + strings.Repeat(",web", pods-1)}
		_, err := readertable.ParseFacts(facts.String(), readertable.Accepted)
		if (err == nil) != wantValid {
			t.Errorf("ParseFacts with %d pods returned %v, want valid = %t", pods, err, wantValid)
		}
	}
}
