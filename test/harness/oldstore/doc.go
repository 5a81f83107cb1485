// Package oldstore writes the data directories of a cluster that was formed at an earlier feature level.
//
// The latest release starts each new store at its own level, but keeps an older store's level. Tests start it on these
// directories to get a cluster that its users never raised.
package oldstore
