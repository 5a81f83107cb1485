// Package raftcluster reconciles RaftClusters. It does all of the I/O for them;
// package plan makes the decisions.
//
// One call of [Reconciler.Reconcile] has four parts:
//
//	observe  observe.go reads the objects and the members' status into a plan.Observed,
//	         warnings.go adds Kubernetes events, zones.go the nodes' zones, and
//	         state.go the results of earlier reconciles
//	decide   plan.Decide chooses at most one step
//	act      act.go takes it, with the requests in act_*.go
//	report   status.go patches the status if it changed, and records events
//
// A new kind of step needs its type in plan/steps.go and a case in executeStep, in act.go. Some work is
// independent of the step, so that neither can stall the other: the PDB, signing keys (issuer.go, keysource.go),
// Jobs (jobs.go) and the CA's copies in other namespaces (bundles.go).
//
// A second controller (service.go) takes silent members, which the leader no longer hears from, out of the
// client Service. A long poll to each leader (contacts.go) triggers both controllers, and package silence makes
// that decision. It also restores such a pod's label now and then, in case a NetworkPolicy selects the label.
//
// cache.go selects the objects that the operator caches, and intern.go lets them share equal fields.
//
// The controller never stops more pods than the quorum can spare, changes two
// voters at once, or removes a voter that the quorum needs. It never deletes a
// current member's volume, takes over another owner's object, or bootstraps a
// cluster that has had a leader. It writes nothing while nothing changes.
//
// A reconcile waits a few seconds at most for a member, and reads no keys or values.
// cmd/operator runs the controller.
package raftcluster
