package console

import "testing"

func TestStripComments(t *testing.T) {
	const cast = "/** @type {T} */ (a).b();\n"
	for script, want := range map[string]string{
		"  // Why.\na();\n":           "\na();\n",
		"/** Doc. */\na();\n":         "\na();\n",
		"/**\n * 2 * n.\n */\na();\n": "\n\n\na();\n",
		"a('http://b'); // Why.\n":    "a('http://b'); // Why.\n",
		cast + "/** Doc. */\n":        cast + "\n",
	} {
		if got := string(stripComments([]byte(script))); got != want {
			t.Errorf("stripComments(%q) = %q, want %q", script, got, want)
		}
	}
}
