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

// maxQueryBytes bounds the query: the longest prefix and cursor, every byte of
// them percent-encoded.
const maxQueryBytes = 8 << 10

// readQuery parses the query and refuses parameters that aren't among allowed,
// since one that is ignored would change the meaning of a request in silence.
// It returns nil for the usual request, which has none.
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
			return nil, problem.Unsupported.Because("query parameter %.80q is not supported on this %s; supported: %s", name, r.Method, offered)
		}
		if len(values) > 1 && name != "overlay" && (name != "key" || !slices.Contains(allowed, "overlay")) {
			return nil, problem.Malformed.Because("query parameter %s is given %d times", name, len(values))
		}
	}
	return query, nil
}

// flag reads a parameter that is switched on by 1.
func flag(query url.Values, name string) (bool, error) {
	if !query.Has(name) {
		return false, nil
	}
	if value := query.Get(name); value != "1" {
		return false, problem.Malformed.Because("query parameter %s is %.80q; use 1 or omit it", name, value)
	}
	return true, nil
}

// readRevision reads the revision that an answer must be as of, 0 for the newest.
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

// readRelease reads a parameter that names a release in place of the parameter revision.
func readRelease(query url.Values, release, revision string) (string, error) {
	if !query.Has(release) {
		return "", nil
	}
	if query.Has(revision) {
		return "", problem.Malformed.Because("use %s or %s, not both", revision, release)
	}
	return query.Get(release), config.CheckReleaseName(query.Get(release))
}

// readAsOf reads the parameters revision and release. It reports whether there is
// one, so that the answer can't change.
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

// readOptions reads how fresh an answer must be.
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
