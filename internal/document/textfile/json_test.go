package textfile

import "testing"

// These are the texts for which the offsets of Go 1.26 and 1.27 differ, and their neighbors.
func TestFindJSONErrorPointsToTheCharacter(t *testing.T) {
	for _, c := range []struct{ before, rest string }{
		{"{\n", "“a”: 1}"},
		{"{\"a\":\n", "\u00a01}"},
		{"[1,\n", "]"},
		{"[tru", "😀]"},
		{"{}\n", "é"},
		{`["C:\`, "u\"\n\n\n]"},
		{`["C:\`, `users"]`},
		{`["C:\`, `work"]`},
		{`["a\`, ""},
		{`["é`, ""},
		{"", ""},
	} {
		text := c.before + c.rest
		if got, err := findJSONError([]byte(text)); got != len(c.before) || err == nil {
			t.Errorf("findJSONError(%q) = %d, %v, want %d and an error", text, got, err, len(c.before))
		}
	}
}
