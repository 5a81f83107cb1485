// Package widestore checks that small work costs little, whatever else the store holds.
//
// [Check] runs the same steps against a small store, against stores that are ten times as wide in one [Dimension], and
// against stores that are wider in all. A step's allocated bytes may grow only with the dimensions that it declares,
// and only linearly. The package counts bytes and not time, because a busy machine doesn't change them.
//
// The tests of the routes, the commands and the operator's reconciles call it.
package widestore
