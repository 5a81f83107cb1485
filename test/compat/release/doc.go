// Package release gives tests the source and the programs of a release.
//
// It takes them from the repository's history, and builds each program once into
// conclave/releases in the user's cache. Where it needs a commit that the history lacks,
// as in a shallow clone, it ends the calling test with [tier.Missing].
package release
