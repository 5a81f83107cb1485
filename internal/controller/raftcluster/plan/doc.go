// Package plan makes the operator's decisions. [Decide] turns an [Observed] into a
// [Plan] with at most one [Step], and [Status] derives the RaftCluster's status.
//
// The same observation always gives the same plan. The package has no client and
// no context, does no I/O, and takes the time from Observed.Now; test/arch enforces
// this. Only the new certificates from [NextSecrets] are random. internal/controller/raftcluster
// observes, calls this package and takes the step.
//
//	plan.go, steps.go                the order of all decisions, and the steps that they return
//	observed*.go                     the input, and what it shows about pods and members
//	cluster_identity*.go             which Raft cluster the objects belong to
//	objects*.go, tls_*.go            owned objects and certificates
//	membership*.go, recovery*.go     scaling, member replacement and recovery from quorum loss
//	rolling_update*.go, upgrade*.go  pod restarts, and which image the members run
//	volumes*.go                      PVCs
//	store_*.go, access_*.go          the store's settings, limits, encryption and access control
//	backup*.go, restore*.go          backups and restores
//	status*.go                       what users see
//
// # Adding a step
//
// Besides the decision that returns it, a step lives in two places:
//
//  1. steps.go has its type and its stepInfo: whether live reads must confirm it,
//     and which event reports it.
//  2. Reconciler.executeStep, in ../act.go, has the case that makes its requests.
//
// A method on each step that takes it would put I/O back into this package. Without I/O, tests can explore every
// reachable state.
package plan
