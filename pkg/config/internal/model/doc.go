// Package model holds the plain values, limits and errors that all layers of the store share.
//
// Package config aliases Entry, Result, Precondition, Settings and others, so an exported method or
// field of these types is public API. Internal operations are therefore plain functions.
//
// # Files
//
//	limits, settings     fixed limits; replicated ones
//	names, layers        valid namespaces, keys, release names and layers
//	entry, precondition  a version of a key; conditions on it
//	result, errors       the outcome of a command
//	changelist           the changed keys that the machine passes to watches
package model
