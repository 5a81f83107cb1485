// Package httpapi serves the store to clients over HTTP. It parses a request, passes it
// to the gate, and encodes the reply. It can't reach the store except through a gate.Call.
//
// # Promises
//
//   - A path is percent-decoded once and never cleaned or redirected. "//" and ".." in a
//     key are refused. "%2F" is an ordinary slash.
//   - An unknown query parameter, or an unsupported header that would change the request's
//     meaning, gets 400. Nothing is accepted and then ignored.
//   - Every error is application/problem+json. Its outcome is "rejected" if a write was
//     certainly not applied, and "unknown" if it may have been. No write is sent twice.
//   - Bodies, headers, concurrent requests and waits all have limits.
//   - A watch sends each revision in its scope once, in order, as one event. It can resume
//     on any member while history has its cursor, and otherwise sends resync.
//   - Values appear only in replies to their readers. A local read is never called fresh.
//   - A page of another origin can't write through a visitor's browser. An unknown host
//     name gets 421, which stops DNS rebinding.
//
// # Files
//
//	handler.go, options.go  Handler, its options, draining
//	route.go, needs.go      the route table, and the rights that each route needs
//	guard.go                starts and ends a request's gate.Call
//	hosts.go, console.go    host names, cross-origin writes, the console's paths
//	query.go, json.go       query parameters and JSON bodies
//	etag.go, ifmatch.go     entity tags and conditions
//	idempotency.go, poll.go the Idempotency-Key header; wait and Prefer
//	representation.go       Accept, and a key's JSON envelope
//	headers.go, document.go reply headers; JSON replies sent in pieces
//	gzip.go, stream.go      compressed and streamed listings
//	errors.go, remedies.go  error replies
//	watch.go, events.go     watches and their events
//	watch_stale.go          how a stale or starting member ends a watch
//	hedge.go, forwarded.go  a slow read's race with a peer; the peer's side
//	stale_if_error.go       the Cache-Control header
//	encodings.go            the cache of encoded events
//	parked.go               polls and watches that wait outside the server
//
// Each other file serves the routes of its name, such as kv.go, render.go and txn.go.
//
// # Adding a route
//
// docs/ARCHITECTURE.md has the steps. Tests fail while the table in route.go,
// openapi.json and the replies differ.
//
// The node calls Handler.Drain before it stops the server, and Handler.End afterwards,
// because the server doesn't end watches that own their connections.
package httpapi
