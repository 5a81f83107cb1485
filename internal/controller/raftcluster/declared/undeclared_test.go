package declared

import (
	"slices"
	"testing"
)

func TestLargestFirst(t *testing.T) {
	got := largestFirst(map[string]int64{"pr-2": 0, "pr-1": 0, "shop": 900, "pay": 40})
	if want := []string{"shop", "pay", "pr-1", "pr-2"}; !slices.Equal(got, want) {
		t.Errorf("largestFirst = %q, want %q", got, want)
	}
}
