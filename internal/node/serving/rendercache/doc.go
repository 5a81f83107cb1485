// Package rendercache renders prefixes as documents and caches them. After a change, all
// waiting readers want the same document, so one request renders it for all. The cache
// limits its memory and the number of concurrent renders.
//
// It checks no permissions. Package gate calls [Cache.Get] with a view that the caller may read.
//
//	cache.go     lookup, memory accounting and eviction
//	document.go  a document's key, and when it is outdated
//	stub.go      what remains of an evicted document, for the readers that have it already
//	build.go     rendering a document after a cache miss
//	send.go      sending a document, and aborting stalled readers when memory is needed
//	files.go     documents that are made of named keys instead of prefixes
//	schema.go    failing a render of the live keys that has begun to break a schema
//	gzip.go      the shared compressors, and the ETags of compressed documents
package rendercache
