package sizing

import "testing"

func TestVolumeFor(t *testing.T) {
	for _, c := range []struct {
		store Store
		want  string
	}{
		{Store{8 * mib, 8 * mib}, "495 MiB"},
		{Store{64 * mib, 64 * mib}, "910 MiB"}, // ext4 on 1 GiB has 973 MiB.
		{Default, "2333 MiB"},
	} {
		if got := MiB(volumeFor(c.store)); got != c.want {
			t.Errorf("%+v needs %s, want %s", c.store, got, c.want)
		}
	}
}
