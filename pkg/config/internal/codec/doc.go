// Package codec encodes the msgpack arrays and varints of commands and snapshots. A struct becomes
// an array of its exported fields, so their order is part of the stored format.
//
// # Files
//
//	msgpack  structs as arrays
//	varint   numbers, strings and lists
package codec
