// Package controller reconciles RaftClusters. It does all of the I/O for them;
// package plan makes the decisions.
//
// A pass ([Reconciler.Reconcile]) has four parts:
//
//	observe  observe.go reads the objects and the members' status into a plan.Observed,
//	         warnings.go adds Kubernetes events, and memory.go what earlier passes learned
//	decide   plan.Decide chooses at most one step
//	act      act.go takes it, with the requests in act_*.go
//	report   status.go patches the status if it changed, and records events
//
// A new kind of step needs its type in plan/steps.go and a case in take, in act.go.
// The budget's guard, the signing keys (issuer.go) and the Jobs (jobs.go) change
// beside the step, so that none of them blocks it or waits for it.
//
// The controller never stops more pods than the quorum can spare, changes two
// voters at once, or removes a voter that the quorum needs. It never deletes a
// current member's volume, takes over another owner's object, or bootstraps a
// cluster that has had a leader. It writes nothing while nothing changes.
//
// A pass waits a few seconds at most for a member, and reads no keys or values.
// cmd/operator runs the controller.
package controller
