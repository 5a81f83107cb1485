package sizing

import "testing"

// A caller that polls the bounds must not learn the sizes of other namespaces' writes.
func TestUndoBoundsHideSingleWrites(t *testing.T) {
	const limit, writeBytes = 8 << 20, 1000
	seen := map[UndoBounds]bool{}
	for used := int64(0); used <= limit; used += writeBytes {
		bounds := History{UsedBytes: used, LimitBytes: limit}.UndoBounds()
		seen[bounds] = true
		if room := limit*15/16 - used; bounds.Batches < room-limit/32 {
			t.Fatalf("with room for %d bytes, UndoBounds() = %+v, want at most a 32nd of the limit less", room, bounds)
		}
	}
	if len(seen) > 32 {
		t.Errorf("UndoBounds returned %d different bounds while history filled, want at most 32", len(seen))
	}
}
