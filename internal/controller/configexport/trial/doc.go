// Package trial decides what ConfigExports with spec.rollout do with a candidate. It holds a
// change back only while the change is worse than what runs.
//
// Exports that share a channel and a workload form a group, and one decision serves them all.
// Decide turns the pods and the channel's replies into the trials that should exist, the content
// of the shared ConfigMaps and Secrets, and the next reports. It has these parts:
//
//	pods.go     A pod is blocked, works, fails or is starting.
//	habits.go   An exit is no failure if pods recover from the same exit on the stable content.
//	history.go  The status counts the failures of each pod that runs the candidate.
//	stable.go   A workload works or fails on the stable content.
//	try.go      The trial is compared with that. room.go handles a trial without room.
//	update.go   In the update, the first failure restarts the bake, and the second rejects.
//	keep.go     The last failed trial pod stays, stopped, for its log.
//	own.go      Pursue adds the group's own trial of stable content that no pod has run.
//
// A candidate moves through these phases, which status.rollout.phase records:
//
//	                          no trial, and pods fail on both contents
//	                            +------------------+
//	                            v                  |
//	+------+    offered     +-------+   held   +----------+   all pods   +---------+  last bake
//	| none | -------------> | Trial | -------> | Updating | -----------> | Updated | ----------> none
//	+------+                +-------+          +----------+   replaced   +---------+   ended
//	                          ^   |                 |                         |
//	                  a retry |   | worse than      | a second failure, an    |
//	                          |   v stable          | undo or a failed trial  |
//	                       +----------+             |                         |
//	                       | Rejected | <-----------+-------------------------+
//	                       +----------+
//
// The shared objects hold the candidate only in Updating and Updated. If the channel ends its offer,
// any phase but Rejected becomes none. A blocked trial or update stays in its phase.
//
// The workloads get a candidate only after its trial has held, or if no trial is possible. Each
// member's status records that step before a shared object changes, so an operator that dies at
// any write finds its way back.
//
// Methods that describe something, such as track, observeRun and newPods, change nothing. The steps
// that call them, such as updateRun and watchWorkload, write to the memory and the plan.
//
// Observe and ReplicaSet translate from and to Kubernetes objects. Nothing here does I/O or
// reads a clock. Package configexport and the fleet simulator call it.
package trial
