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

func TestShrink(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a.js", "  // Why.\n  f(/** @type {T} */ (a), '  b'); // Why.\n", "\nf((a), '  b');\n"},
		{"a.css", "/* Why. */\n  a  b { top: 0; }\n", "\na  b { top: 0; }\n"},
		{"a.html", "  <p>\n", "  <p>\n"},
	} {
		if got := string(shrink(c.name, []byte(c.text))); got != c.want {
			t.Errorf("shrink(%s, %q) = %q, want %q", c.name, c.text, got, c.want)
		}
	}
}
