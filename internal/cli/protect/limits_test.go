package protect

import (
	"fmt"
	"strings"
	"testing"
)

func TestLimitErrorNamesEnoughConfigMapsToSkip(t *testing.T) {
	var hundredKeys []string
	for i := range 100 {
		hundredKeys = append(hundredKeys, fmt.Sprintf("k%d: v", i))
	}
	cases := map[string]struct {
		data             string
		count, protected int
	}{
		"ConfigMaps": {"a: b", 112, 64},
		"keys":       {strings.Join(hundredKeys, ", "), 8, 4},
		"bytes":      {"a: " + strings.Repeat("x", 300<<10), 5, 3},
	}
	for limit, c := range cases {
		t.Run(limit, func(t *testing.T) {
			var chart strings.Builder
			for i := range c.count {
				chart.WriteString("---\n")
				chart.WriteString(edited("web", fmt.Sprint("web", i), "files", fmt.Sprint("files", i), "a: b", c.data))
			}
			message := outcome(chart.String(), settings)
			_, names, hasRemedy := strings.Cut(message, "by adding --skip ")
			if !hasRemedy {
				t.Fatalf("NewPlan: got %.300s, want an error with --skip", message)
			}
			withRemedy := settings
			withRemedy.Skip = strings.Split(names, ",")
			got := strings.Count(outcome(chart.String(), withRemedy), "protected with a trial")
			if got != c.protected {
				t.Errorf("NewPlan with --skip %s: got %d protected workloads, want %d", names, got, c.protected)
			}
		})
	}
}
