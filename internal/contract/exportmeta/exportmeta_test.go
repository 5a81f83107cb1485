package exportmeta

import "testing"

func TestStampKeepsItsReleasedText(t *testing.T) {
	for text, stamp := range map[string]Stamp{
		"3-9f86d081884c7d65-6ba7b810": {Changes: 3, Digest: "9f86d081884c7d65", UID: "6ba7b810"},
		"2-9f86d081884c7d65-6ba7b8100123456789.41": {
			Changes: 2, Digest: "9f86d081884c7d65", UID: "6ba7b810", TemplateHash: "0123456789", Revision: 41,
		},
	} {
		if got, ok := ParseStamp(text); !ok || got != stamp {
			t.Errorf("ParseStamp(%q) = %+v, %v, want %+v", text, got, ok, stamp)
		}
		stamp.Digest += "9a2feaa0"
		stamp.UID += "-9dad"
		if got := stamp.String(); got != text {
			t.Errorf("String() = %q, want %q", got, text)
		}
	}
	for _, text := range []string{"", "3", "3--6ba7b810", "x-9f86d081884c7d65-6ba7b810"} {
		if got, ok := ParseStamp(text); ok {
			t.Errorf("ParseStamp(%q) = %+v, want no stamp", text, got)
		}
	}
}

func TestDigestKeepsItsReleasedValue(t *testing.T) {
	// printf '"a" 1 1"b" 2 22' | sha256sum
	const want = "27fe861923bb6d904c5e538cf71fafd7aed3e2778b4ad5f08fcac90563eee57c"
	if got := Digest(map[string]string{"b": "22", "a": "1"}); got != want {
		t.Errorf("Digest() = %s, want %s", got, want)
	}
}
