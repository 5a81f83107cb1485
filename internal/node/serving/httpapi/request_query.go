package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxQueryBytes limits the query. It fits the longest prefix and cursor, fully percent-encoded.
const maxQueryBytes = 8 << 10

// readQuery parses the query, and returns nil if there is none. It refuses parameters that aren't in allowed,
// because ignoring one would silently change the request's meaning.
func readQuery(r *http.Request, allowed ...string) (url.Values, error) {
	if r.URL.RawQuery == "" {
		return nil, nil
	}
	if len(r.URL.RawQuery) > maxQueryBytes {
		return nil, problem.Malformed.Because("the query has %d bytes; the limit is %d", len(r.URL.RawQuery), maxQueryBytes)
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, problem.Malformed.Because("query: %v", err)
	}
	for name, values := range query {
		if !slices.Contains(allowed, name) {
			offered := "none"
			if len(allowed) > 0 {
				offered = strings.Join(allowed, ", ")
			}
			return nil, problem.Unsupported.Because("query parameter %.80q is not supported on this %s; supported: %s",
				name, r.Method, offered)
		}
		if len(values) > 1 && !isRepeatable(name, allowed) {
			return nil, problem.Malformed.Because("query parameter %s is given %d times", name, len(values))
		}
	}
	return query, nil
}

// isRepeatable reports whether a parameter may be given several times on a route that supports the
// parameters in allowed. Only a render's overlay and key may.
func isRepeatable(name string, allowed []string) bool {
	isRender := slices.Contains(allowed, "overlay")
	return isRender && (name == "overlay" || name == "key")
}

// readFlag parses a boolean parameter, which must be 1 or absent.
func readFlag(query url.Values, name string) (bool, error) {
	if !query.Has(name) {
		return false, nil
	}
	if value := query.Get(name); value != "1" {
		return false, problem.Malformed.Because("query parameter %s is %.80q; use 1 or omit it", name, value)
	}
	return true, nil
}

// readRevision parses the parameter revision. It returns 0, meaning the newest, if the parameter is absent.
func readRevision(query url.Values) (uint64, error) {
	if !query.Has("revision") {
		return 0, nil
	}
	revision, err := strconv.ParseUint(query.Get("revision"), 10, 64)
	if err != nil || revision == 0 {
		return 0, problem.Malformed.Because("revision %.80q is not a positive integer", query.Get("revision"))
	}
	return revision, nil
}

// readRelease parses a parameter that names a release. The arguments release and revision are the names of two
// parameters that exclude each other.
func readRelease(query url.Values, release, revision string) (string, error) {
	if !query.Has(release) {
		return "", nil
	}
	if query.Has(revision) {
		return "", problem.Malformed.Because("use %s or %s, not both", revision, release)
	}
	return query.Get(release), config.CheckReleaseName(query.Get(release))
}

// readAsOf parses the parameters revision and release into o. It reports whether either is present, in which
// case the result can never change.
func readAsOf(to target, o *config.ReadOptions) (fixed bool, err error) {
	if o.At, err = readRevision(to.query); err != nil {
		return false, err
	}
	o.ReleaseNamespace = to.namespace
	if o.Release, err = readRelease(to.query, "release", "revision"); err != nil {
		return false, err
	}
	switch {
	case !to.query.Has("wait"):
	case o.At != 0:
		err = problem.Malformed.Because("use wait or revision, not both: a past revision never changes")
	case o.Release != "":
		err = problem.Malformed.Because("use wait or release, not both: a release never changes")
	}
	return o.At != 0 || o.Release != "", err
}

// readParameters are the query parameters that readOptions understands.
var readParameters = []string{"consistency", "min-revision", "max-staleness"}

// isLinearizable reports whether a read asks for the default consistency.
func isLinearizable(query url.Values) bool {
	return !query.Has("consistency") || query.Get("consistency") == "linear"
}

// readOptions parses a read's consistency parameters.
func readOptions(query url.Values) (config.ReadOptions, error) {
	var o config.ReadOptions
	switch name := query.Get("consistency"); {
	case isLinearizable(query):
		o.Level = config.Linear
	case name == "session":
		o.Level = config.Session
	case name == "bounded":
		o.Level = config.Bounded
	case name == "local":
		o.Level = config.Local
	default:
		return o, problem.Unsupported.Because("consistency %.80q is not supported; use linear, session, bounded or local", name)
	}
	if query.Has("min-revision") != (o.Level == config.Session) {
		return o, problem.Malformed.Because("use consistency=session and min-revision together")
	}
	if query.Has("max-staleness") != (o.Level == config.Bounded) {
		return o, problem.Malformed.Because("use consistency=bounded and max-staleness together")
	}
	var err error
	switch o.Level {
	case config.Session:
		if o.MinRevision, err = strconv.ParseUint(query.Get("min-revision"), 10, 64); err != nil {
			return o, problem.Malformed.Because("min-revision %.80q is not a revision", query.Get("min-revision"))
		}
	case config.Bounded:
		o.MaxStaleness, err = time.ParseDuration(query.Get("max-staleness"))
		if err != nil || o.MaxStaleness < 0 {
			return o, problem.Malformed.Because("max-staleness %.80q is not a duration such as 2s", query.Get("max-staleness"))
		}
	}
	return o, nil
}
