package yamlscalar

import (
	"strings"
	"testing"
)

func TestNeedsQuotes(t *testing.T) {
	for want, texts := range map[bool]string{
		true: "|~|Null|no|Y|=|<<|.inf|-.INF|.NaN|1|1.10|1.|.5|._|+1|1e3|1_000|0755|089|0x1F|0x_|0o17|0b1|" +
			"22:22|1:30.5|2024-01-31|2024-1-3 1:02:03 -5|2024-01-31T10:00:00Z",
		false: "a|.|-|e5|_1|30s|1.2.3|8080:80|10.0.0.1|none|v1|2024-01-31-notes|a b|:1",
	} {
		for text := range strings.SplitSeq(texts, "|") {
			if got := NeedsQuotes(text); got != want {
				t.Errorf("NeedsQuotes(%q) = %v, want %v", text, got, want)
			}
		}
	}
}

func TestNumber(t *testing.T) {
	for text, want := range map[string]string{
		"1e-05": "1.0e-05", "1E3": "1.0E+3", "-1.5e3": "-1.5e+3", "1.0e+3": "1.0e+3", "1.10": "1.10", "true": "true",
	} {
		if got := Number(text); got != want {
			t.Errorf("Number(%q) = %q, want %q", text, got, want)
		}
	}
}
