package client

import "testing"

func TestClusterIdentityObserve(t *testing.T) {
	var identity clusterIdentity
	for _, step := range []struct {
		name, endpoint, id string
		revision           uint64
		warns, refuses     bool
	}{
		{"first response", "a", "old", 7, false, false},
		{"another member", "b", "old", 5, false, false},
		{"recovery", "c", "new", 1e15, true, false},
		{"abandoned member", "b", "old", 9, true, true},
		{"another abandoned member", "a", "old", 9, false, true},
		{"rejoined member", "b", "new", 1e15, false, false},
		{"re-created in place", "c", "old", 1, true, false},
		{"unrelated cluster", "a", "staging", 3, true, false},
	} {
		warning, err := identity.observe(step.endpoint, step.id, step.revision)
		if (warning != "") != step.warns || (err != nil) != step.refuses {
			t.Errorf("%s: observe = %q, %v, want warning %t and error %t",
				step.name, warning, err, step.warns, step.refuses)
		}
	}
}
