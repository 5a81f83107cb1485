package sizing

import "testing"

func TestAutoSizeFitsAndGrowsToDefault(t *testing.T) {
	s := Limits{MemoryBytes: 1}.AutoSize()
	if s.QuotaBytes%mib != mib-331 {
		t.Fatalf("the smallest fitted quota is %d; stores depend on its mark", s.QuotaBytes)
	}
	for size := int64(16 * mib); size <= Default.QuotaBytes; size += 4 * mib {
		l := Needs(Store{size, size})
		if s = l.Grow(s); s != l.AutoSize() || !l.Holds(s) {
			t.Fatalf("%+v: grown to %+v, fitted is %+v", l, s, l.AutoSize())
		}
	}
	if s != Default {
		t.Errorf("growth ends at %+v", s)
	}
}

func TestGrowthLeavesRoomForAChosenSize(t *testing.T) {
	l := Needs(Store{100 * mib, 20 * mib})
	if s := l.Grow(Store{100 * mib, markAutoSized(10 * mib)}); s.QuotaBytes != 100*mib ||
		s.HistoryBytes < markAutoSized(20*mib) || !l.Holds(s) {
		t.Errorf("grown to %+v", s)
	}
}

func TestResetAndOmittedSizesPruneNoOlderStore(t *testing.T) {
	l := Needs(Store{40 * mib, 40 * mib})
	fitted, larger := l.AutoSize(), Store{markAutoSized(200 * mib), markAutoSized(200 * mib)}
	full := Store{HistoryBytes: 200 * mib}
	for name, c := range map[string]struct{ current, used, reset, omitted Store }{
		"defaults":                 {Default, Store{}, Default, Default},
		"chosen, large and full":   {Store{8 * mib, 200 * mib}, full, Default, Default},
		"chosen, large and empty":  {Store{8 * mib, 200 * mib}, Store{}, fitted, Default},
		"chosen and small":         {Store{8 * mib, 8 * mib}, Store{}, fitted, fitted},
		"one size fitted":          {Store{fitted.QuotaBytes, 200 * mib}, full, fitted, fitted},
		"fitted to larger members": {larger, full, fitted, larger},
	} {
		if reset, omitted := l.Reset(c.current, c.used), l.Omitted(c.current, c.used); reset != c.reset ||
			omitted != c.omitted {
			t.Errorf("%s: reset %+v and omitted %+v, want %+v and %+v", name, reset, omitted, c.reset, c.omitted)
		}
	}
}
