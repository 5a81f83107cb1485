package httpapi

import (
	"slices"
	"strings"
)

// RouteNames returns the path segments that follow "/v1/" in the route table, sorted.
func RouteNames() []string {
	var names []string
	for i := range routes {
		if rest, ok := strings.CutPrefix(routes[i].path, "/v1/"); ok {
			name, _, _ := strings.Cut(rest, "/")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
