// Package barrier lets concurrent reads share one read barrier. It knows nothing of what they read.
//
// # Files
//
//	batcher  linearizable reads, which need a barrier that starts after them
//	shared   bounded reads, which may join a barrier in flight
package barrier
