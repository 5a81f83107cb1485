package sizing

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "17": 17, "17B": 17, "1Ki": 1024, " 16 MiB\r": 16 << 20, "16mib": 16 << 20, "2GI": 2 << 30,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "B", "Gi", "16M", "16MB", "16iB", "1.5Gi", "-1", "1TiB", "8589934592Gi"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, got)
		}
	}
}
