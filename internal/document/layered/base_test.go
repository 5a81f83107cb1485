package layered

import (
	"slices"
	"testing"
)

func TestBaseFinderAsksForNoKeyOfAnEmptyBase(t *testing.T) {
	stored := []string{"app/base/port"}
	var asked []string
	finder := BaseFinder{
		Exists: func(key string) bool {
			asked = append(asked, key)
			return slices.Contains(stored, key)
		},
		HasKeys: func(folder string) bool {
			asked = append(asked, folder)
			return HasKeyUnder(stored, folder)
		},
	}
	for _, c := range []struct {
		key                  string
		wantBases, wantAsked []string
	}{
		{"web/prod/port", nil, []string{"base/", "web/base/"}},
		{"web/test/port", nil, nil},
		{"app/prod/port", stored, []string{"app/base/", "app/base/port"}},
		{"app/test/host", nil, []string{"app/base/host"}},
	} {
		asked = nil
		if bases, _ := finder.Find(c.key); !slices.Equal(bases, c.wantBases) || !slices.Equal(asked, c.wantAsked) {
			t.Errorf("Find(%q) = %q after asking for %q, want %q and %q", c.key, bases, asked, c.wantBases, c.wantAsked)
		}
	}
}
