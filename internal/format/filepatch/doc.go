// Package filepatch applies a JSON merge patch to a YAML, properties or dotenv file in place.
//
// It replaces only the bytes of existing scalar values, so comments, order and line ends stay.
// It parses its result, and returns it only if exactly the named fields have changed.
//
// It never adds or removes a field, and quotes no value in an error.
//
// The patch command calls it for the values that a node can't patch.
package filepatch
