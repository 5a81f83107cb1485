// Package consulapi serves Consul's KV API from a Conclave store, for "conclave consul".
// docs/use/consul.md lists the routes and the differences from Consul.
//
// What it promises
//   - A 404 means that the store was read and had no such key. A failure is never an empty reply.
//   - An index is a revision plus one, because clients don't block on index 0.
//   - A blocking query that times out returns the client's own index.
//   - Waiting requests and buffered bytes are limited.
//
// What it never does: it stores nothing, checks no permissions, and fakes no session or lock.
// It reaches the store only through pkg/client.
//
//	serve.go           options, listeners and shutdown
//	adapter.go         routes, and the checks of Host and Origin
//	request.go         paths and parameters
//	read.go            one read of a key or prefix, and its reply
//	blocking_query.go  when a read blocks, and which index its reply gets
//	wait.go            waiting for a change in the store
//	channel.go         reads of a channel's stable release
//	write.go           PUT and DELETE
//	errors.go          errors as Consul's statuses
//	transport.go       forwarded tokens and the memory budget
//	status.go          probes and metrics
package consulapi
