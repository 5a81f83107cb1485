package retry

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The store doesn't record when a retry is due, so the console computes that from a copy of the delays.
func TestDelaysMatchConsole(t *testing.T) {
	const file = "../../node/console/static/views/withdrawal.js"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var minutes []string
	for attempt := range DefaultLimit {
		minutes = append(minutes, fmt.Sprint(delays[min(attempt, len(delays)-1)].Minutes()))
	}
	want := "RETRY_DELAY_MINUTES = [" + strings.Join(minutes, ", ") + "]"
	if !strings.Contains(string(source), want) {
		t.Errorf("%s has other delays, want %s", file, want)
	}
}
