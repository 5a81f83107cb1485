// Command writer reads and writes a store continuously, and records a history for package test/e2e/history. It
// runs as a pod while test/e2e injects faults.
//
// Several independent workers each use their own connection. They write private keys, to detect lost writes, and
// write and read shared keys, to test linearizability. By default, no request is retried. Port 8080 serves a
// control API:
//
//	POST /mark?name=NAME   record the current time as a mark, and return it
//	GET  /count            count the writes since the latest mark
//	POST /stop             stop the workers, and return the whole history
//
// The writer doesn't check the history itself.
package main
