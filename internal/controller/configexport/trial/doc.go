// Package trial decides what a ConfigExport with spec.rollout does with a candidate.
//
// The export is one reader of its channel, and its pods give the verdict. Decide turns
// the pods and the channel's reply into the trials that should exist, the content of the
// shared ConfigMap or Secret, and the next report. Observe and ReplicaSet translate from
// and to Kubernetes objects. Nothing here does I/O or reads a clock.
//
// The workloads get a candidate only after its trial has held for a bake, in a rescue, or
// if no trial is possible. The status records that step before the shared object changes,
// so an operator that dies at any write finds its way back.
//
// Package configexport and the fleet simulator call it.
package trial
