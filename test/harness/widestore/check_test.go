package widestore

import (
	"strings"
	"testing"
)

func TestFaults(t *testing.T) {
	for name, c := range map[string]struct {
		cost      func(keys, channels int64) int64
		growsWith Dimension
		want      string
	}{
		"constant": {func(_, _ int64) int64 { return 1000 }, Nothing, ""},
		"sum":      {func(k, c int64) int64 { return 1000 * (k + c) }, Keys | Channels, ""},
		"undeclared": {func(k, c int64) int64 { return 1000 * (k + c) }, Keys,
			"grows with Channels, which its row doesn't declare"},
		"product": {func(k, c int64) int64 { return 1000*(k+c) + 100*k*c }, Keys | Channels,
			"grows with a product of dimensions"},
		"square":  {func(k, _ int64) int64 { return 1000 * k * k }, Keys, "grows faster than linearly"},
		"skipped": {func(_, _ int64) int64 { return 0 }, Nothing, "was not measured"},
	} {
		small := c.cost(1, 1)
		costs := stepCosts{
			small: small, half: c.cost(5, 5) - small, wide: c.cost(10, 10) - small,
			alone: []int64{c.cost(10, 1) - small, c.cost(1, 10) - small},
		}
		if got := strings.Join(costs.faults(c.growsWith, 100), "; "); got != c.want {
			t.Errorf("%s: faults = %q, want %q", name, got, c.want)
		}
	}
}
