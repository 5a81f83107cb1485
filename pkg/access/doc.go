// Package access defines a store's access documents, and authorizes requests against them.
//
// The store has one [Document], and each namespace may have one. A [Policy] is all of them at one revision.
// [Policy.DecideFor] decides whether a [Caller] has a required permission, which is called a [Need]. Rules only
// allow, and their order doesn't matter. One rule must cover the whole key or prefix of a Need.
//
// The package never reads a clock, a file or the network, and never verifies a
// signature. A Policy is immutable, so any number of goroutines may use it.
//
// pkg/config stores the documents, internal/node/serving/httpapi asks for decisions, and
// clients use the types to edit documents.
package access
