// Package backup reads and writes the backup file: a header, a snapshot of the
// store and a SHA-256, usually compressed with gzip and optionally encrypted
// with age. docs/contribute/formats.md gives the layout.
//
// A backup is a whole snapshot, because deltas add chains that can break. It has its own header, because Raft's lacks
// the revision, level and size, which a node needs to refuse an oversized store before loading it. On Kubernetes, a
// Job uploads the file, so members hold no bucket keys.
//
// It promises that a Reader returns io.EOF only for a complete, unaltered file,
// and that everything but Load streams in constant memory.
//
// It never parses the snapshot itself, which is pkg/config's, and never opens a
// connection.
//
// Nodes, the command line and package repository call it.
package backup
