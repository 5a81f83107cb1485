// Package transfer holds the commands import and export. Package cli adds them to the tree. The
// file formats are in internal/exchange.
//
// Every write of an import is conditional on the keys as they were read.
//
//	export.go           export
//	format.go           the --format flag
//	import.go           import: reading the source, the steps and the summary
//	import_check.go     warnings, and the refusal of a nested import
//	import_compare.go   comparing the source with the store
//	import_refusals.go  the dry runs that find the refused keys
//	import_batch.go     writing in one transaction, or in batches
//	import_commit.go    conflicts with other writers
//	import_write.go     one request, and its retry after a lost response
package transfer
