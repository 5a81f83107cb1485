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
