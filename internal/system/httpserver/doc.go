// Package httpserver limits the sockets of a node's two HTTP ports.
//
// What it promises
//   - Headers, request times, idle times and the number of connections are limited.
//   - At the limit, a new connection replaces the longest-idle one. A connection
//     with a request in progress is closed only by ShedSlow or ShedAny.
//   - A request that waits can be detached from net/http, after which it needs a third of the memory.
//   - TLS handshakes use at most half of the CPUs, so a reconnecting fleet can't starve Raft.
//     On Linux and macOS, the handshake of a client that has disconnected is skipped.
//
// What it never does: it knows no route, and has no parser of its own. Only net/http refuses a malformed request.
//
// The files:
//
//	server       timeouts and header limits
//	connections  the limits on connections, and their counts
//	admission    whether a connection fits, and which one it replaces
//	listener     accepting within those limits
//	connection   one connection; deadline, unsent_*: its system calls
//	handshake    a TLS handshake's wait for its turn; hangup_*: whether its client has gone
//	hijack       a connection outside net/http
//	reply        a reply on such a connection
//	detach       a request that waits on it; readable_*: noticing its next input
//	resume       a detached connection's next request, and the return to net/http
//	semaphore    pacing of handshakes and of bursts
//	stack        growing a resumed request's stack in one step
//	shed         closing connections when memory is short
//
// internal/node serves internal/node/serving/httpapi and internal/node/ops/opsapi through it.
package httpserver
