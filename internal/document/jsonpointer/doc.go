// Package jsonpointer writes and reads the steps of a JSON pointer (RFC 6901).
//
// It keeps every other byte of a name, also invalid UTF-8, and never looks a pointer up. Renders, diffs and protect
// call it.
package jsonpointer
