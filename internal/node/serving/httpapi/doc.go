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
//   - Values appear only in replies to their readers. A local read's headers say that it is local.
//   - A page of another origin can't write through a visitor's browser. An unknown host
//     name gets 421, which stops DNS rebinding.
//
// # Files
//
//	handler*.go    Handler, and what all routes share: authorization, hedged reads and long polls
//	request_*.go   read a request: its host, query, headers, body and required permissions
//	response_*.go  write a response: its headers, JSON, events, compression and errors
//	routes.go      the route table
//	routes_*.go    one family of routes each: routes_kv.go serves /v1/kv
//
// # Response types
//
// The package declares its own types for some responses, although pkg/client has similar types. The two differ in field
// order, omitempty or the format of times, so sharing a type would change the bytes that existing clients receive.
//
// # Adding a route
//
// docs/ARCHITECTURE.md has the steps. Tests fail while the table in routes.go,
// openapi.json and the replies differ.
//
// The node calls Handler.Drain before it stops the server, and Handler.End afterwards,
// because the server doesn't end watches that own their connections.
package httpapi
