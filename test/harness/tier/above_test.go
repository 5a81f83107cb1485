package tier

import "testing"

func TestOnlyTheShortTierIsShort(t *testing.T) {
	for _, test := range []struct {
		run         Name
		short, want bool
	}{
		{"", false, false},
		{"", true, true},
		{NameShort, false, true},
		{NameCI, true, false},
		{NameLong, false, false},
		{NameRelease, false, false},
	} {
		if got := isShort(test.run, test.short); got != test.want {
			t.Errorf("the tier %q with -short=%v: short is %v, want %v", test.run, test.short, got, test.want)
		}
	}
}

func TestShortSizeIsOnlyForTheShortTier(t *testing.T) {
	for run, want := range map[Name]int{NameShort: 1, NameCI: 2, NameLong: 2, NameRelease: 2} {
		t.Setenv(Variable, string(run))
		if got := ShortSize(1, 2); got != want {
			t.Errorf("in the tier %s, ShortSize(1, 2) = %d, want %d", run, got, want)
		}
	}
}
