package consulapi

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	waitDefault   = 5 * time.Minute
	waitMax       = 10 * time.Minute
	tokenBytesMax = 8 << 10
)

// useRoot ends the errors of clients whose paths don't start with a namespace.
const useRoot = "To serve one namespace as Consul's root, start the adapter with --root NAMESPACE."

// namespaceName matches a DNS label in lower case.
var namespaceName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
})

// request is a parsed request. If root and path together are pay.v42/db/url, segment is
// pay.v42, namespace is pay, release is v42 and key is db/url.
type request struct {
	*caller
	query url.Values

	// root is --root, and path is the URL's path after /v1/kv/.
	root, path, segment, namespace, release string
	// key is a prefix if isList is set.
	key string

	// isList is set by ?recurse or ?keys, namesOnly by ?keys, and stale by ?stale.
	isList, namesOnly, stale bool
	// index is 0 unless the request blocks, at most until deadline.
	index    uint64
	deadline time.Time
	// firstReadFailed is set by index=-1, which Spring sends after a failed first read.
	firstReadFailed bool
	// stableIndex replaces the entries' indexes in a read of a channel.
	stableIndex uint64
	// failedPolls counts the linearizable polls that have failed; see pollWithFallback.
	failedPolls int
}

// parse reads the query parameters. A boolean parameter is true if it is present, and unknown names are ignored.
func (a *Adapter) parse(r *http.Request, from *caller) (*request, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil { // Its text may quote a token.
		return nil, invalid("the query is malformed; percent-encode its values")
	}
	q := &request{
		caller:    from,
		query:     query,
		root:      a.options.Root,
		namesOnly: query.Has("keys"),
		stale:     query.Has("stale"),
	}
	q.isList = q.namesOnly || query.Has("recurse")
	if query.Has("acquire") || query.Has("release") {
		return nil, refuse(http.StatusNotImplemented, "locks are not implemented: Conclave has no sessions; use a Kubernetes Lease")
	}
	for _, name := range []string{"ns", "partition", "filter"} {
		if query.Get(name) != "" {
			return nil, invalid("the parameter %s is not supported; remove it", name)
		}
	}
	if dc := query.Get("dc"); dc != "" && dc != a.options.Datacenter {
		return nil, invalid("unknown datacenter %.80q; use %q, or change the adapter's --datacenter",
			dc, a.options.Datacenter)
	}
	if q.stale && query.Has("consistent") {
		return nil, invalid("use stale or consistent, not both")
	}
	if a.options.ForwardTokens {
		if from.token, err = readToken(r, query); err != nil {
			return nil, err
		}
	}
	return q, q.setWait()
}

// readToken returns the caller's token. Like Consul, it prefers ?token, then X-Consul-Token, then Authorization.
func readToken(r *http.Request, query url.Values) (string, error) {
	scheme, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		bearer = ""
	}
	token := strings.TrimSpace(cmp.Or(query.Get("token"), r.Header.Get("X-Consul-Token"), bearer))
	if len(token) > tokenBytesMax || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", refuse(http.StatusForbidden, "Permission denied: a token has at most %d ASCII characters, without spaces",
			tokenBytesMax)
	}
	return token, nil
}

// setWait parses a blocking query's parameters index and wait.
func (q *request) setWait() (err error) {
	q.firstReadFailed = q.query.Get("index") == "-1"
	if q.firstReadFailed {
		return nil
	}
	if q.index, err = strconv.ParseUint(cmp.Or(q.query.Get("index"), "0"), 10, 64); err != nil {
		return invalid("index %.40q is not a number; send the X-Consul-Index of the last reply", q.query.Get("index"))
	}
	wait, err := time.ParseDuration(cmp.Or(q.query.Get("wait"), "0"))
	if err != nil {
		return invalid("wait %.40q is not a duration, such as 55s or 5m", q.query.Get("wait"))
	}
	if wait <= 0 {
		wait = waitDefault
	}
	// Jitter only shortens the wait, because clients give up soon after it.
	wait = min(wait, waitMax)
	q.deadline = time.Now().Add(wait - rand.N(wait/16+1))
	return nil
}

// setPath parses the decoded path after /v1/kv/. The nodes check the remaining rules for names.
func (q *request) setPath(path string) error {
	q.path = path
	q.segment, q.key, _ = strings.Cut(q.root+path, "/")
	var dotted bool
	q.namespace, q.release, dotted = strings.Cut(q.segment, ".")
	// Some clients test their connection by reading an arbitrary name without a slash, and expect 404. So such a
	// path needn't be a valid namespace.
	isBareName := q.root == "" && path == q.segment
	isProbe := isBareName && q.namespace != "" && !q.isList
	validNamespace := isProbe || namespaceName().MatchString(q.namespace)
	emptyRelease := dotted && q.release == "" // as in pay./db/url
	if !validNamespace || emptyRelease {
		return invalid("path %.100q doesn't start with a namespace, which is a DNS label in lower case; "+
			"give the client a prefix, as in pay/db/url. %s", path, useRoot)
	}
	if !q.hasValidKey() {
		return invalid(`path %.100q: a key is UTF-8, and has no empty, "." or ".." segment`, path)
	}
	return nil
}

func (q *request) hasValidKey() bool {
	segments := strings.Split(q.key, "/")
	for i, segment := range segments {
		last := i == len(segments)-1
		var valid bool
		switch segment {
		case "":
			valid = last // A folder ends in a slash, as in db/.
		case ".", "..":
			valid = last && q.isList // In a prefix, this may be the start of a name, such as .env.
		default:
			valid = utf8.ValidString(segment)
		}
		if !valid {
			return false
		}
	}
	return true
}

// isFolder reports whether the path is a namespace or ends in a slash. No key has such a name.
func (q *request) isFolder() bool { return q.key == "" || strings.HasSuffix(q.key, "/") }

// nameOf returns a key as the caller names it.
func (q *request) nameOf(key string) string { return strings.TrimPrefix(q.segment+"/"+key, q.root) }

// narrowToFolder appends a slash to a list's prefix if the store refused the prefix with err. It reports whether
// it did, so that the caller can retry.
//
// Clients list pay/db when they mean the folder db/. But the prefix db also matches db-secrets/, so an access
// rule or a release that covers only db/ makes the store refuse it.
func (q *request) narrowToFolder(err error) bool {
	if !q.isList || q.isFolder() {
		return false
	}
	denied := errors.Is(err, client.CodeForbidden) || errors.Is(err, client.CodeUnauthenticated)
	outsideRelease := q.release != "" && errors.Is(err, client.CodeInvalid)
	if !denied && !outsideRelease {
		return false
	}
	q.key += "/"
	return true
}
