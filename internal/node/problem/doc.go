// Package problem lists the ways in which a client request fails. Each [Kind] has an
// HTTP status and a stable code, and says whether a write may have been applied.
// Packages gate, rendercache and httpapi return these errors, and httpapi encodes them.
//
//	kinds.go   the kinds, and the map from the store's errors to them
//	errors.go  errors of a kind, and wrappers that record a write's outcome
//
// A new kind also needs a remedy in internal/contract/remedy, a row in docs/reference/errors.md and its
// responses in openapi.json. Tests compare all four.
package problem
