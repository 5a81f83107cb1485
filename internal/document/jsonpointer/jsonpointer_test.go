package jsonpointer

import "testing"

func TestEscapeAndUnescape(t *testing.T) {
	for name, step := range map[string]string{"": "", "a/b": "a~1b", "m~n": "m~0n", "~1": "~01", "\xff": "\xff"} {
		if got := Child("/p", name); got != "/p/"+step {
			t.Errorf("Child(/p, %q) = %q, want %q", name, got, "/p/"+step)
		}
		if got := Unescape(step); got != name {
			t.Errorf("Unescape(%q) = %q, want %q", step, got, name)
		}
	}
}
