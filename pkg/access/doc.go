// Package access holds the access documents of a store and decides by them.
//
// The store has one [Document], and each namespace may have one. A [Policy] is
// all of them at one revision. [Policy.DecideFor] says whether a [Caller] meets a
// [Need]. Rules only allow, and their order doesn't matter. One rule must cover
// the whole key or prefix of a need.
//
// The package never reads a clock, a file or the network, and never verifies a
// signature. A Policy is immutable, so any number of goroutines may use it.
//
// pkg/config stores the documents, internal/node/httpapi asks for decisions, and
// clients use the types to edit documents.
package access
