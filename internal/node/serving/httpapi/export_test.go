package httpapi

import (
	"context"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/access"
)

// Serving returns the number of requests being served.
func (h *Handler) Serving() int64 { return h.Load().Requests }

// Occupy makes it look as if n more requests were being served.
func (h *Handler) Occupy(n int64) {
	for range n {
		h.gate.Rejoin()
	}
	for range -n {
		h.gate.Leave()
	}
}

// OccupyDocuments takes n parsers, and reports whether they became free within a second.
func (h *Handler) OccupyDocuments(n int64) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for range n {
		if h.gate.EnterParser(ctx) != nil {
			return false
		}
	}
	return true
}

// LeaveDocuments frees n parsers.
func (h *Handler) LeaveDocuments(n int64) {
	for range n {
		h.gate.LeaveParser()
	}
}

// RenderedBytes is the weight of the rendered prefixes that are kept or in use.
func (h *Handler) RenderedBytes() int64 { return h.Load().RenderedBytes }

// ShrinkRenderCache replaces the render cache by one that holds fewer bytes than the options allow. Call it before
// the first request.
func (h *Handler) ShrinkRenderCache(bytes int64) {
	const compressorsBytes = 3 << 20 // The cache deducts these from its limit.
	o := h.forGate()
	o.MaxRenderedBytes = compressorsBytes + bytes
	g, err := gate.New(o)
	if err != nil {
		panic(err)
	}
	h.gate = g
}

// Route is a row of the route table.
type Route struct {
	Methods        []string
	Path           string
	Query, Headers []string
	HasBody, JSON  bool
	Rights         []access.Right
}

// Routes returns the route table.
func Routes() (list []Route) {
	for _, row := range routes {
		list = append(list,
			Route{row.methods, row.path, row.query, row.headers, row.body != noBody, row.body == jsonBody, row.needs.rights})
	}
	return list
}

// Meaningful returns the headers that each route must either support or refuse.
func Meaningful() []string { return semanticHeaders }

// PathOf returns the route pattern that matches a path, or "", and the values of its variables.
func PathOf(path string) (pattern string, names map[string]string) {
	for _, one := range resources {
		to, ok, _ := one.match(path)
		if !ok {
			continue
		}
		names = map[string]string{}
		for i, name := range one.names {
			names[name] = []string{to.namespace, to.name}[i]
		}
		return one.routes[0].path, names
	}
	return "", nil
}

// Codes maps every error code to its status. Responses extend the code "invalid", as in "invalid_key".
func Codes() map[string]int {
	codes := map[string]int{}
	for _, k := range problem.Kinds() {
		codes[k.Code] = k.Status
	}
	return codes
}

// IsInvalid reports whether a code extends "invalid".
func IsInvalid(code string) bool { return strings.HasPrefix(code, problem.Invalid.Code+"_") }

// EncodedBytes returns the size of the event cache.
func (h *Handler) EncodedBytes() int64 { return h.Load().EncodedBytes }

// EncodingsMade returns the number of events ever cached.
func (h *Handler) EncodingsMade() int64 { return h.Load().Encodings }

// AddRouteWithoutNeeds builds a table whose route declares no permissions.
func AddRouteWithoutNeeds() { newResources([]route{{methods: readMethods, path: "/v1/new"}}) }
