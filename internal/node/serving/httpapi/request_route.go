package httpapi

import (
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file finds a request's row in the route table (routes.go), and refuses what that row doesn't support.

// resource groups the routes of one path pattern. A pattern without variables matches only itself. A pattern
// with variables matches every path with its pathPrefix: the namespace extends to the next slash, and a second
// variable takes the rest, including slashes.
type resource struct {
	pathPrefix string
	// sharesPrefix is set if another pattern has the same pathPrefix. A slash after the namespace then selects
	// the pattern with two variables.
	sharesPrefix bool
	// names lists the pattern's variables in order. There are at most two.
	names  []string
	routes []*route
	// methods lists the methods of all routes, for the Allow header.
	methods []string
}

// resources holds the route table, grouped by path pattern.
var resources = newResources(routes)

// newResources groups routes by path pattern. It panics if a route doesn't declare its permissions.
func newResources(table []route) (list []*resource) {
	byPath := map[string]*resource{}
	for i := range table {
		row := &table[i]
		if !row.needs.isDeclared() {
			panic("httpapi: the route " + row.path + " declares no needs")
		}
		res := byPath[row.path]
		if res == nil {
			res = &resource{}
			var variables string
			// "/v1/kv/{namespace}/{key}" has the prefix "/v1/kv/", and the names namespace and key.
			res.pathPrefix, variables, _ = strings.Cut(row.path, "{")
			if variables != "" {
				res.names = strings.Split(strings.TrimSuffix(variables, "}"), "}/{")
			}
			byPath[row.path] = res
			for _, other := range list {
				bothHaveVariables := len(res.names) > 0 && len(other.names) > 0
				if bothHaveVariables && other.pathPrefix == res.pathPrefix {
					res.sharesPrefix = true
					other.sharesPrefix = true
				}
			}
			list = append(list, res)
		}
		res.routes = append(res.routes, row)
		res.methods = append(res.methods, row.methods...)
	}
	return list
}

// match reports whether a path matches the pattern. If so, it extracts and validates the variables.
func (res *resource) match(path string) (to target, ok bool, err error) {
	if len(res.names) == 0 {
		return to, path == res.pathPrefix, nil
	}
	rest, ok := strings.CutPrefix(path, res.pathPrefix)
	if !ok {
		return to, false, nil
	}
	hasSecondVariable := len(res.names) > 1
	if res.sharesPrefix && strings.Contains(rest, "/") != hasSecondVariable {
		return to, false, nil // The path belongs to the other pattern with this prefix.
	}
	if !hasSecondVariable {
		to.namespace = rest
		return to, true, config.CheckNamespace(to.namespace)
	}

	to.namespace, to.name, _ = strings.Cut(rest, "/")
	if err := config.CheckNamespace(to.namespace); err != nil {
		return to, true, err
	}
	switch res.names[1] {
	case "key":
		return to, true, config.CheckKey(to.name)
	case "name":
		return to, true, config.CheckReleaseName(to.name)
	case "channel":
		return to, true, config.CheckChannelName(to.name)
	default:
		return to, true, config.CheckPrefix(to.name)
	}
}

// findRoute returns a request's route and target. net/http has percent-decoded the path once, and findRoute
// doesn't clean it.
func findRoute(r *http.Request) (*route, target, error) {
	for _, res := range resources {
		to, ok, err := res.match(r.URL.Path)
		if err != nil {
			return nil, to, err
		}
		if !ok {
			continue
		}
		for _, row := range res.routes {
			if slices.Contains(row.methods, r.Method) {
				to.query, err = row.check(r)
				return row, to, err
			}
		}
		return nil, to, methodNotAllowed(r, res.methods...)
	}
	return nil, target{}, problem.NoEndpoint.Because(
		"no endpoint at %.200q; keys are at /v1/kv/{namespace}/{key}", r.URL.Path)
}

// semanticHeaders lists the headers that change a request's meaning. A route must support or refuse each of
// them, and never ignore one.
var semanticHeaders = []string{"If-Match", "If-None-Match", "Idempotency-Key", "Content-Range"}

// check refuses parameters, headers and bodies that the route doesn't support. It returns the parsed query.
func (row *route) check(r *http.Request) (url.Values, error) {
	query, err := readQuery(r, row.query...)
	if err != nil {
		return nil, err
	}
	for _, name := range semanticHeaders {
		if _, present := r.Header[name]; present && !slices.Contains(row.headers, name) {
			return nil, problem.Unsupported.Because("header %s is not supported on this endpoint", name)
		}
	}
	if row.body == noBody {
		if r.ContentLength != 0 {
			return nil, problem.Unsupported.Because("this %s takes no body", r.Method)
		}
		return query, nil
	}
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return nil, problem.UnsupportedEncoding.Because(
			"Content-Encoding %.80q is not supported", encoding)
	}
	if row.body == jsonBody {
		return query, checkContentType(r.Header.Get("Content-Type"), "application/json")
	}
	return query, nil
}

// checkContentType returns an error unless a Content-Type header has the wanted media type.
func checkContentType(contentType, want string) error {
	if name, _, err := mime.ParseMediaType(contentType); err != nil || name != want {
		return problem.UnsupportedMediaType.Because("Content-Type is %.80q and must be %s", contentType, want)
	}
	return nil
}
