// Package configexport keeps a ConfigMap or Secret equal to a prefix of a store, and restarts
// the workloads that use it.
//
// A pass reads one revision, decides without I/O, and then writes. A failed or
// empty read leaves the object unchanged, and so does another owner. The status
// records a due restart first, and the restart is idempotent, so it happens once
// even if the operator crashes. A label on each workload records the content that it
// runs, and outlives the ConfigExport.
//
// With spec.rollout, the export also reports to its channel, and package trial chooses
// between the stable content and the candidate. The export owns each trial's ReplicaSet,
// and that owns the copy of the candidate, so Kubernetes removes both.
//
// Sensitive keys go only to a Secret. No message quotes them, and their digest is keyed.
//
// cmd/operator calls Setup.
package configexport
