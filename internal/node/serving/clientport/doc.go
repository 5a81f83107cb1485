// Package clientport opens a node's ports and serves the HTTP ones: the client
// ports and the operations port. The peer listener goes to the Raft transport.
//
//	ports.go         Options, and the order of the calls
//	listen.go        the four listeners
//	certificates.go  each port's certificate, reloaded when its files change
//	callers.go       the authenticator and the audit log
//	connections.go   connection limits, derived from the limit on open files
//	serve.go         the HTTP servers and their graceful stop
//	metrics.go       metrics of requests, connections, callers and certificates
//
// It opens all ports before it serves any, so a port in use fails the start. It
// defines no route but /readyz, and knows nothing of Raft's state. Only internal/node calls it.
package clientport
