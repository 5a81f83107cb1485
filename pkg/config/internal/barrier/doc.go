// Package barrier lets concurrent reads share one read barrier: a call that returns once this member has applied
// all writes that were committed before it.
//
// # Files
//
//	batcher  linearizable reads, which need a barrier that starts after them
//	shared   bounded reads, which may join a barrier in flight
package barrier
