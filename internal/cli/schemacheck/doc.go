// Package schemacheck applies a store's schemas to keys that are not written yet.
//
// It validates the merged documents that the store would serve after the whole input was written.
// It only reads, so a pull request's pipeline needs no other permission.
//
// The check and import commands call it.
package schemacheck
