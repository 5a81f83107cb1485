// Package oldstore writes the data directories of a cluster that was formed at an earlier feature level.
//
// A node starts each new store at its own level. Tests start nodes on these directories to get a cluster that its users
// never raised.
package oldstore
