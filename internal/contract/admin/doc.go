// Package admin holds the types of the admin API and its client. Nodes serve that API under
// /admin/v1/ on the operations port.
//
// internal/node/ops/opsapi, the operator and the command line share it, so it imports only the standard
// library and internal/system/bounded. Fields may be added but never changed, because an operator
// manages nodes of other versions.
//
// The client keeps no state, starts no goroutine and never retries. The caller decides what to do
// after a refused or lost request.
package admin
