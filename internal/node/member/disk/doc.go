// Package disk looks after a running node's data directory. It rewrites the files after a purge or a change of
// the encryption key, and blocks writes while the directory is deleted.
//
// It decides from the state and the files alone, so work that a crash interrupts starts again. The files' format
// belongs to pkg/raft/badgerlog. Package node runs it.
package disk
