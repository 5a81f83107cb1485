// Package backup reads and writes the backup file: a header, a snapshot of the
// store and a SHA-256, usually compressed with gzip and optionally encrypted
// with age. docs/contribute/formats.md gives the layout.
//
// It promises that a Reader returns io.EOF only for a complete, unaltered file,
// and that everything but Load streams in constant memory.
//
// It never parses the snapshot itself, which is pkg/config's, and never opens a
// connection.
//
// Nodes, the command line and package repository call it.
package backup
