// Package opsapi serves the operations port, 8402, for probes, Prometheus, the operator and admins.
//
//	/livez             the process and its Raft loop run; needs no quorum
//	/readyz            the node can serve clients
//	/quorumz           a linearizable read succeeds, and the connections for writes are open
//	/metrics           Prometheus
//	/admin/v1/         the admin API; needs a bearer token or a client certificate
//	/debug/pprof/      profiles, only for requests from this machine
//
// The admin API answers 200 with the JSON types of internal/contract/admin:
//
//	GET    status                the node's status -> Status
//	GET    contacts              whom the leader hears from; ?after=VERSION waits for a change -> Contacts
//	POST   members               add a learner: NewMember -> Membership
//	POST   members/{id}/promote  make a learner a voter -> Membership
//	DELETE members/{id}          remove a member -> Membership
//	POST   transfer              transfer leadership: TransferRequest -> Transfer
//	POST   snapshot              write a snapshot now -> Snapshot
//	POST   verify                read the whole log and the newest snapshot -> Verification
//	POST   store                 change some of the store's settings: StoreChange -> Store
//	GET    backup                stream an uncompressed backup; ?consistency=local needs no quorum
//	POST   restore               give such a stream to a waiting empty node -> Restored
//
// Only the leader changes the membership or transfers leadership. Other nodes answer 409 not_leader
// with the leader's name. They don't forward the request, so a token reaches only the node that
// the caller chose. The response comes when the change is complete, or is one of these:
//
//	409                      Raft doesn't allow the change; the code names the reason
//	409 managed              an operator manages the cluster, and only it may change the membership
//	412 membership_changed   If-Match has an outdated membershipIndex (quoted, from a status)
//	504 outcome_unknown      the request timed out; the next status shows the result
//
// It promises:
//   - Only /quorumz, backups and changes wait for other nodes.
//   - Concurrent requests to /quorumz share one probe.
//   - Every error response has a reason: a line of text on health routes, an admin.Problem elsewhere.
//   - Tokens are compared in constant time and never shown.
//
// It makes no decisions and starts no goroutine: it calls the interfaces Node, Admin and Backups.
// Keys and values pass through it only inside a backup.
//
// internal/node serves its handler, with timeouts.
package opsapi
