package sizing

import "testing"

// A caller that polls the bounds must not learn the sizes of other namespaces' writes.
func TestUndoBoundsHideSingleWrites(t *testing.T) {
	const limit, writeBytes = 8 << 20, 1000
	for _, level := range []uint64{largestPaysLevel, oldestPaysLevel} {
		seen := map[UndoBounds]bool{}
		for used := int64(0); used <= limit; used += writeBytes {
			bounds := History{FeatureLevel: level, UsedBytes: used, LimitBytes: limit, Shares: []int64{used}}.UndoBounds()
			seen[bounds] = true
			if room := limit*15/16 - used; bounds.Batches < room-limit/32 {
				t.Fatalf("level %d, room for %d bytes: got %+v, want at most a 32nd of the limit less", level, room, bounds)
			}
		}
		if len(seen) > 32 {
			t.Errorf("level %d shows %d different bounds while history fills, want at most 32", level, len(seen))
		}
	}
}

func TestUndoBoundBelowOneStepKeepsAtLeastHalf(t *testing.T) {
	const limit = 256 << 20
	for room, want := range map[int64]int64{-5: 0, 0: 0, 700 << 10: 512 << 10, 7 << 20: 4 << 20, 17 << 20: 16 << 20} {
		history := History{FeatureLevel: largestPaysLevel, UsedBytes: limit*15/16 - room, LimitBytes: limit}
		if got := history.UndoBounds().Transaction; got != want {
			t.Errorf("with room for %d bytes, the bound is %d, want %d", room, got, want)
		}
	}
}
