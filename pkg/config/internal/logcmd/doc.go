// Package logcmd defines the format of commands in the log. It encodes, decodes and checks them;
// package machine applies them. A released layout never changes.
//
// # Files
//
//	table, encoding        every kind, its layouts and their feature levels
//	keys, txn              put, delete and transactions
//	history                rollback, revert, purge and recover
//	release, channel       commands for releases and channels
//	schema, settings       commands for schemas and settings
//	access                 the command for access documents, and their stored form
//	wrappers, compression  commands that contain another command
//	fingerprint            the digest that recognizes a retry
package logcmd
