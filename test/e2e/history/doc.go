// Package history describes the operations that clients ran against a store, and checks them for
// linearizability.
//
// [History.Check] uses only the clients' observations, never the store's internals. It accepts a history only
// if:
//
//   - Every key is linearizable, no acknowledged write is lost, and no rejected write is ever visible.
//   - Every condition was evaluated against the key's actual state.
//   - Revisions grow in the order in which the writes happened.
//   - Every transaction is atomic.
//   - A session, bounded or local read reflects a single revision. That revision is at least the requested one,
//     and no staler than the request allows or the response reports.
//
// test/e2e/writer records histories inside a Kubernetes cluster, the process tests record their own, and
// test/e2e checks both. No shipped code imports this package.
package history
