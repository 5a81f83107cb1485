package retry

import (
	"fmt"
	"os"
	"strings"
	"testing"

	store "github.com/conclave-dev/conclave/pkg/client"
)

const consoleFile = "../../node/console/static/views/withdrawal.js"

func consoleSource(t *testing.T) string {
	t.Helper()
	source, err := os.ReadFile(consoleFile)
	if err != nil {
		t.Fatal(err)
	}
	return string(source)
}

// The store doesn't record when a retry is due, so the console computes that from a copy of the delays.
func TestDelaysMatchConsole(t *testing.T) {
	var minutes []string
	for attempt := range DefaultLimit {
		minutes = append(minutes, fmt.Sprint(delays[min(attempt, len(delays)-1)].Minutes()))
	}
	want := "RETRY_DELAY_MINUTES = [" + strings.Join(minutes, ", ") + "]"
	if !strings.Contains(consoleSource(t), want) {
		t.Errorf("%s has other delays, want %s", consoleFile, want)
	}
}

func TestTransientCausesMatchConsole(t *testing.T) {
	var comparisons []string
	for _, cause := range []store.WithdrawalCause{
		store.CauseNeverWorked, store.CauseInconclusive, store.CauseEvidence, store.CausePerson,
	} {
		if IsTransient(cause) {
			comparisons = append(comparisons, fmt.Sprintf("cause === '%s'", cause))
		}
	}
	want := "mayPassLater = " + strings.Join(comparisons, " || ") + ";"
	if !strings.Contains(consoleSource(t), want) {
		t.Errorf("%s expects a retry for other causes, want %s", consoleFile, want)
	}
}
