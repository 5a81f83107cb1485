package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// withHint adds the URL that the caller probably wants to an error of findRoute. It reads only the request, so it
// reveals nothing about the store.
func withHint(r *http.Request, err error) error {
	// An escaped slash comes from a program such as conclave, whose user has typed no URL.
	if strings.Contains(r.URL.RawPath, "%2F") || len(r.URL.RawQuery) > maxQueryBytes {
		return err
	}
	path := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")
	endpoint, rest, _ := strings.Cut(path, "/")
	namespace, key, _ := strings.Cut(rest, "/")

	var hint string
	switch problem.KindOf(err) {
	case problem.NoEndpoint:
		hint = cmp.Or(remedy.Hint(remedy.Path, r.Method, endpoint+"/"+namespace),
			remedy.Hint(remedy.Path, r.Method, endpoint), similarRoutes(endpoint))
		// The segments of an unknown path may mean anything.
		namespace, key = "", ""
	case problem.MethodNotAllowed:
		hint = remedy.Hint(remedy.Path, r.Method, endpoint)
	case problem.Unsupported:
		hint = parameterHint(r, endpoint)
	case problem.Invalid:
		isOnlyMisspelled := namespace != "" && config.CheckNamespace(namespace) != nil
		if isOnlyMisspelled && (key != "" || endpoint != "kv") {
			return err
		}
		hint = cmp.Or(parameterHint(r, endpoint), shapeHint(r.Method, endpoint, key, err))
	}
	if hint == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, fillHint(hint, namespace, key))
}

// shapeHint returns the hint for a path with too few or too many segments. A name that is merely invalid gets no hint.
func shapeHint(method, endpoint, key string, err error) string {
	invalid, _ := errors.AsType[*config.InvalidError](err)
	isNamespace := invalid != nil && invalid.What == "namespace"
	if !isNamespace && key != "" && !strings.HasSuffix(key, "/") {
		return ""
	}
	return cmp.Or(remedy.Hint(remedy.Path, method, endpoint), similarRoutes(endpoint))
}

// parameterHint returns the hint for the first query parameter that has one.
func parameterHint(r *http.Request, endpoint string) string {
	for _, name := range slices.Sorted(maps.Keys(r.URL.Query())) {
		hint := cmp.Or(remedy.Hint(remedy.Parameter, r.Method+" "+endpoint, name),
			remedy.Hint(remedy.Parameter, endpoint, name))
		if hint != "" {
			return hint
		}
	}
	return ""
}

// similarRoutes names the paths of the endpoint whose name is closest, or returns "".
func similarRoutes(endpoint string) string {
	prefix := "/v1/" + remedy.Closest(endpoint, RouteNames()) + "/"
	var paths []string
	for _, res := range resources {
		if path := res.routes[0].path; strings.HasPrefix(path+"/", prefix) {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return "try " + strings.Join(paths, " or ")
}

// fillHint replaces the placeholders of a hint with the parts of the request's path, if the parts are valid.
func fillHint(hint, namespace, key string) string {
	if config.CheckNamespace(namespace) != nil {
		return hint
	}
	pairs := []string{"{namespace}", namespace}
	name, isFolder := strings.CutSuffix(key, "/")
	escaped := strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(name))
	switch {
	case config.CheckKey(name) != nil:
		pairs = append(pairs, "{prefix}", "")
	case isFolder:
		pairs = append(pairs, "{prefix}", escaped+"/")
	default:
		pairs = append(pairs, "{prefix}", escaped, "{key}", escaped)
	}
	return strings.NewReplacer(pairs...).Replace(hint)
}
