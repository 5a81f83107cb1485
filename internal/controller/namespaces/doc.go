// Package namespaces keeps an operator with a list of namespaces working when one of them is deleted,
// or lacks the operator's Role.
//
//   - A [Prober] finds the namespaces in which the operator has its permissions. A cache that includes
//     any other namespace would never sync.
//   - A [FinalizerGuard] lets a namespace finish its deletion although the operator's Role goes first.
//
// The package needs no cluster-wide permission, and never changes a store. cmd/operator calls it.
package namespaces
