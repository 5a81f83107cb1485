// Package plan makes the operator's decisions. [Decide] turns an [Observed] into a
// [Plan] with at most one [Step], and [Status] derives the RaftCluster's status.
//
// The same observation always gives the same plan. The package has no client and
// no context, does no I/O, and takes the time from Observed.Now; test/arch enforces
// this. Only the new certificates from [NextSecrets] are random. internal/controller
// observes, calls this package and takes the step.
//
//	plan.go                                              the order of all decisions
//	observed.go, pod.go, view.go, stale.go               the input, and facts derived from it
//	steps.go                                             the output
//	identity.go, adoption.go, copy.go                    which cluster the objects belong to
//	desired.go, refusal.go, certificates.go, budget.go   owned objects
//	bundles.go                                           the CA's copies in other namespaces
//	membership.go, operation.go, joining.go, service.go  scaling and member replacement
//	replacement.go                                       whether a new volume would help a member
//	rollout.go, handover.go, blocked.go                  rolling updates
//	upgrade.go, downgrade.go                             which image the members run
//	recovery.go                                          recovery from quorum loss
//	claims.go, expansion.go, ownership.go,
//	storageclass.go, existing_claims.go                  volumes
//	store.go, capacity.go                                the store's settings and limits
//	access.go, issuer.go, keyring.go                     the access mode and token signing keys
//	backup.go, schedule.go, restore*.go, jobs.go         backups and restores
//	status.go, conditions.go, steady.go, versions.go,
//	quorum.go, events.go                                 what users see
//
// # Adding a step
//
// Besides the decision that returns it, a step lives in two places:
//
//  1. steps.go has its type and its traits: whether live reads must confirm it,
//     and which event reports it.
//  2. Reconciler.take, in ../act.go, has the case that makes its requests.
package plan
