package skipsyntax

import "testing"

func TestPatternsMatchWholeSegmentsAtAnyDepth(t *testing.T) {
	const key = "app/templates/a[1].yaml"
	for pattern, want := range map[string]bool{
		"templates": true, "./app/templates/": true, "**/templates/**": true, "*.yaml": true, Literal(key): true,
		"temp": false, "Templates": false, "app/*.yaml": false, key: false,
	} {
		var patterns Patterns
		if err := patterns.Add(pattern); err != nil || patterns.Match(key) != want {
			t.Errorf("%q matches %q: %v, %v; want %v", pattern, key, patterns.Match(key), err, want)
		}
	}
	for _, pattern := range []string{"", ".", "/", "["} {
		if new(Patterns).Add(pattern) == nil {
			t.Errorf("Add(%q) = nil, want an error", pattern)
		}
	}
}
