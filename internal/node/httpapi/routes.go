package httpapi

import (
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/forward"
	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// route is one row of the table of what is served. What it doesn't list is
// refused before its handler is called: other methods, other query parameters,
// and those headers that would change the meaning of a request.
type route struct {
	// methods are one, or GET with HEAD; path is as resource explains it.
	methods []string
	path    string
	// query are the parameters that are understood.
	query []string
	// headers are those of meaningful that are understood.
	headers []string
	body    bodyKind
	needs   needs
	serve   func(*Handler, http.ResponseWriter, *http.Request, target) error
	// hedged is set if a linearizable read may be forwarded, and honors stale-if-error.
	hedged bool
}

// bodyKind is what a request's body is.
type bodyKind uint8

const (
	// noBody requests are refused when they have one.
	noBody bodyKind = iota
	// valueBody is bytes of any type, or of those that the handler takes.
	valueBody
	// jsonBody is refused unless the client calls it application/json, which a
	// page in a browser can't without asking first.
	jsonBody
)

// target is what a request's path and query name, checked.
type target struct {
	namespace string
	// name is the key or prefix, where the path has one.
	name  string
	query url.Values
	// call is the way to the store's data. It is nil on a public route.
	call *gate.Call
	// hedge is nil unless this member may forward the read.
	hedge *hedge
	// forwarded is nil unless a peer has forwarded the read to this member.
	forwarded *forward.Request
}

// reading are the methods of a read.
var reading = []string{http.MethodGet, http.MethodHead}

// conditions are the headers of a conditional request, and keyed those of a write that
// can be sent again.
var (
	conditions = []string{"If-Match", "If-None-Match"}
	keyed      = []string{"If-Match", "If-None-Match", "Idempotency-Key"}
)

// routes is the table. A row here needs its operation in openapi.json.
var routes = []route{
	{
		methods: reading, path: "/v1/kv/{namespace}/{key}", query: keyParameters, headers: conditions,
		needs: on(pathKey, access.Read), serve: (*Handler).getKey, hedged: true,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/kv/{namespace}/{key}", query: []string{"dry-run"}, headers: keyed, body: valueBody,
		needs: on(pathKey, access.Write), serve: (*Handler).putKey,
	},
	{
		methods: []string{http.MethodPatch}, path: "/v1/kv/{namespace}/{key}", query: []string{"dry-run"},
		headers: []string{"If-Match", "Idempotency-Key"}, body: valueBody,
		// The result of a patch depends on the stored value, and so reveals it.
		needs: on(pathKey, access.Write, access.Read), serve: (*Handler).patchKey,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/kv/{namespace}/{key}", headers: keyed,
		needs: on(pathKey, access.Write), serve: (*Handler).deleteKey,
	},
	{
		methods: reading, path: "/v1/keys/{namespace}", query: listParameters,
		needs: on(queryPrefix, access.Read), serve: (*Handler).listKeys, hedged: true,
	},
	{
		methods: []string{http.MethodPost}, path: "/v1/batch", query: batchParameters, body: jsonBody,
		needs: on(inBody, access.Read), serve: (*Handler).readBatch,
	},
	{
		methods: reading, path: "/v1/render/{namespace}", query: renderParameters, headers: conditions,
		needs: on(queryLayers, access.Read), serve: (*Handler).getRender, hedged: true,
	},
	{
		methods: reading, path: "/v1/readers/{namespace}", query: readersParameters,
		needs: on(prefixOrChannel, access.Read), serve: (*Handler).listReaders,
	},
	{methods: reading, path: watchPath, query: watchParameters, needs: on(queryPrefix, access.Read), serve: (*Handler).watch},
	{
		methods: reading, path: "/v1/history/{namespace}/{key}", query: historyParameters,
		needs: on(pathKey, access.Read), serve: (*Handler).getHistory,
	},
	{
		methods: reading, path: "/v1/revisions/{namespace}", query: revisionsParameters,
		needs: on(queryPrefix, access.Read), serve: (*Handler).listRevisions,
	},
	{methods: reading, path: "/v1/activity", query: activityParameters, needs: on(anyCaller), serve: (*Handler).getActivity},
	{methods: reading, path: "/v1/revision-at/{namespace}", query: revisionAtParameters, needs: on(anyCaller), serve: (*Handler).getRevisionAt},
	{methods: []string{http.MethodPost}, path: "/v1/check", body: jsonBody, needs: on(inBody, access.Read, access.Write), serve: (*Handler).postCheck},
	{
		methods: []string{http.MethodPost}, path: "/v1/revert/{namespace}", query: []string{"dry-run"},
		headers: []string{"Idempotency-Key"}, body: jsonBody,
		needs: on(inBody, access.Write, access.Read), serve: (*Handler).postRevert,
	},
	{methods: reading, path: "/v1/diff/{namespace}", query: diffParameters, needs: on(queryPrefix, access.Read), serve: (*Handler).getDiff},
	{
		methods: []string{http.MethodPost}, path: "/v1/txn", headers: []string{"Idempotency-Key"}, body: jsonBody,
		needs: on(inBody, access.Read, access.Write), serve: (*Handler).postTxn,
	},
	{
		methods: []string{http.MethodPost}, path: "/v1/rollback/{namespace}", query: []string{"dry-run"},
		headers: []string{"Idempotency-Key"}, body: jsonBody,
		needs: on(inBody, access.Rollback, access.Read), serve: (*Handler).postRollback,
	},
	{
		methods: reading, path: "/v1/releases/{namespace}", query: releaseParameters,
		needs: on(prefixOrReleases, access.Read), serve: (*Handler).listReleases,
	},
	{
		methods: reading, path: "/v1/releases/{namespace}/{name}", query: releaseParameters,
		needs: on(prefixOrReleases, access.Read), serve: (*Handler).getRelease,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/releases/{namespace}/{name}", headers: []string{"Idempotency-Key"}, body: jsonBody,
		needs: on(inBody, access.Write, access.Read), serve: (*Handler).putRelease,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/releases/{namespace}/{name}", query: []string{"prefix"}, headers: []string{"Idempotency-Key"},
		needs: on(queryPrefix, access.Write, access.Read), serve: (*Handler).deleteRelease,
	},
	{
		methods: reading, path: "/v1/channels/{namespace}", query: releaseParameters,
		needs: on(prefixOrChannels, access.Read), serve: (*Handler).listChannels,
	},
	{
		methods: reading, path: "/v1/channels/{namespace}/{channel}", query: channelParameters,
		needs: on(prefixOrChannel, access.Read), serve: (*Handler).getChannel,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/channels/{namespace}/{channel}", query: []string{"prefix"}, headers: conditions, body: jsonBody,
		needs: on(inBody, access.Write, access.Read), serve: (*Handler).putChannel,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/channels/{namespace}/{channel}", query: []string{"prefix"}, headers: conditions,
		needs: on(queryPrefix, access.Write, access.Read), serve: (*Handler).deleteChannel,
	},
	{
		methods: []string{http.MethodPost}, path: "/v1/rollouts/{namespace}/{channel}", query: []string{"prefix"}, headers: conditions, body: jsonBody,
		needs: on(inBody, access.Write, access.Read), serve: (*Handler).postRollout,
	},
	{
		methods: reading, path: "/v1/schemas/{namespace}", query: readParameters,
		needs: on(wholeNamespace, access.Read), serve: (*Handler).listSchemas,
	},
	{
		methods: reading, path: "/v1/schemas/{namespace}/{prefix}", query: readParameters, headers: conditions,
		needs: on(pathPrefix, access.Read), serve: (*Handler).getSchema,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/schemas/{namespace}/{prefix}", query: []string{"dry-run"}, headers: keyed, body: jsonBody,
		needs: on(pathPrefix, access.Schemas, access.Read), serve: (*Handler).putSchema,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/schemas/{namespace}/{prefix}", headers: keyed,
		needs: on(pathPrefix, access.Schemas, access.Read), serve: (*Handler).deleteSchema,
	},
	{
		methods: reading, path: "/v1/settings", query: readParameters, headers: conditions,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).getSettings,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/settings", headers: conditions, body: jsonBody,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).putSettings,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/settings", headers: conditions,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).deleteSettings,
	},
	{
		methods: reading, path: "/v1/settings/{namespace}", query: readParameters, headers: conditions,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).getNamespaceSettings,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/settings/{namespace}", headers: conditions, body: jsonBody,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).putNamespaceSettings,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/settings/{namespace}", headers: conditions,
		needs: on(wholeNamespace, access.Settings), serve: (*Handler).deleteNamespaceSettings,
	},
	{methods: reading, path: "/v1/namespaces", query: namespacesParameters, needs: on(anyCaller), serve: (*Handler).listNamespaces},
	{methods: reading, path: "/v1/usage", query: usageParameters, needs: on(wholeNamespace, access.Read), serve: (*Handler).getUsage},
	{
		methods: reading, path: "/v1/usage/{namespace}", query: usageParameters,
		needs: on(wholeNamespace, access.Read), serve: (*Handler).getNamespaceUsage,
	},
	{methods: []string{http.MethodPost}, path: "/v1/purge/{namespace}", needs: on(wholeNamespace, access.Access), serve: (*Handler).postPurge},
	{methods: reading, path: "/v1/purge/{namespace}", query: readParameters, needs: on(wholeNamespace, access.Access), serve: (*Handler).getPurge},
	{
		methods: reading, path: "/v1/access", query: readParameters, headers: conditions,
		needs: on(wholeNamespace, access.Access), serve: (*Handler).getAccess,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/access", query: []string{"dry-run"}, headers: conditions, body: jsonBody,
		needs: on(wholeNamespace, access.Access), serve: (*Handler).putAccess,
	},
	{
		methods: reading, path: "/v1/access/{namespace}", query: readParameters, headers: conditions,
		needs: on(wholeNamespace, access.Access), serve: (*Handler).getAccess,
	},
	{
		methods: []string{http.MethodPut}, path: "/v1/access/{namespace}", query: []string{"dry-run"}, headers: conditions, body: jsonBody,
		needs: on(wholeNamespace, access.Access), serve: (*Handler).putAccess,
	},
	{
		methods: []string{http.MethodDelete}, path: "/v1/access/{namespace}", query: []string{"dry-run"}, headers: conditions,
		needs: on(wholeNamespace, access.Access), serve: (*Handler).deleteAccess,
	},
	{methods: reading, path: "/v1/whoami", query: []string{"namespace"}, needs: on(anyIdentity), serve: (*Handler).getWhoami},
	{methods: []string{http.MethodPost}, path: "/v1/can-i", body: jsonBody, needs: on(anyIdentity), serve: (*Handler).postCanI},
	{methods: reading, path: "/v1/cluster", query: []string{"survey"}, needs: on(anyIdentity), serve: (*Handler).getCluster},
	{methods: reading, path: "/v1/login", needs: on(public), serve: (*Handler).getLogin},
	{methods: reading, path: "/openapi.json", headers: conditions, needs: on(public), serve: (*Handler).getDocument},
}

// resource is a path of the table with all its rows. A path without variables
// stands for itself. One with {namespace}, or {namespace} and a second name,
// stands for all paths with the same beginning: what follows is the namespace up
// to the next slash, and the last name has the rest, slashes included. Where both
// begin alike, the first slash tells them apart.
type resource struct {
	beginning string
	// twin is set when another one has the same beginning.
	twin bool
	// names are the path's variables in order, none, one or two.
	names  []string
	routes []*route
	// methods are all that are served, for the header Allow.
	methods []string
}

// resources are the paths of routes, in order.
var resources = newResources(routes)

func newResources(table []route) (list []*resource) {
	byPath := map[string]*resource{}
	for i := range table {
		row := &table[i]
		if !row.needs.declared() {
			panic("httpapi: the route " + row.path + " declares no needs")
		}
		one := byPath[row.path]
		if one == nil {
			one = &resource{}
			var variables string
			one.beginning, variables, _ = strings.Cut(row.path, "{")
			if variables != "" {
				one.names = strings.Split(strings.TrimSuffix(variables, "}"), "}/{")
			}
			byPath[row.path] = one
			for _, other := range list {
				if len(one.names)*len(other.names) > 0 && other.beginning == one.beginning {
					one.twin, other.twin = true, true
				}
			}
			list = append(list, one)
		}
		one.routes = append(one.routes, row)
		one.methods = append(one.methods, row.methods...)
	}
	return list
}

// match cuts a path up and checks the names in it.
func (o *resource) match(path string) (to target, ok bool, err error) {
	if len(o.names) == 0 {
		return to, path == o.beginning, nil
	}
	rest, ok := strings.CutPrefix(path, o.beginning)
	if !ok {
		return to, false, nil
	}
	if o.twin && strings.Contains(rest, "/") != (len(o.names) > 1) {
		return to, false, nil
	}
	to.namespace = rest
	if len(o.names) > 1 {
		to.namespace, to.name, _ = strings.Cut(rest, "/")
	}
	if err := config.CheckNamespace(to.namespace); err != nil {
		return to, true, err
	}
	if len(o.names) > 1 && o.names[1] == "key" {
		return to, true, config.CheckKey(to.name)
	}
	if len(o.names) > 1 && o.names[1] == "name" {
		return to, true, config.CheckReleaseName(to.name)
	}
	if len(o.names) > 1 && o.names[1] == "channel" {
		return to, true, config.CheckChannelName(to.name)
	}
	return to, true, config.CheckPrefix(to.name)
}

// findRoute returns the row and the target of a request, or says what is wrong. The
// path was percent-decoded once; it is cut up as it is.
func findRoute(r *http.Request) (*route, target, error) {
	for _, one := range resources {
		to, ok, err := one.match(r.URL.Path)
		if err != nil {
			return nil, to, err
		}
		if !ok {
			continue
		}
		for _, row := range one.routes {
			if slices.Contains(row.methods, r.Method) {
				to.query, err = row.check(r)
				return row, to, err
			}
		}
		return nil, to, methodNotAllowed(r, one.methods...)
	}
	return nil, target{}, problem.NoEndpoint.Because(
		"no endpoint at %.200q; keys are at /v1/kv/{namespace}/{key}", r.URL.Path)
}

// meaningful are the headers that change what a request means, so that to
// ignore one would do something else than what was asked for.
var meaningful = []string{"If-Match", "If-None-Match", "Idempotency-Key", "Content-Range"}

// check refuses what the row doesn't offer, and returns the query.
func (row *route) check(r *http.Request) (url.Values, error) {
	query, err := readQuery(r, row.query...)
	if err != nil {
		return nil, err
	}
	for _, name := range meaningful {
		if _, there := r.Header[name]; there && !slices.Contains(row.headers, name) {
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
		return query, checkType(r.Header.Get("Content-Type"), "application/json")
	}
	return query, nil
}

// checkType refuses all types but one.
func checkType(contentType, want string) error {
	if name, _, err := mime.ParseMediaType(contentType); err != nil || name != want {
		return problem.UnsupportedMediaType.Because("Content-Type is %.80q and must be %s", contentType, want)
	}
	return nil
}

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
