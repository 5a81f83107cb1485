// Package configexport keeps a ConfigMap or Secret equal to a prefix of a store, and restarts
// the workloads that use it. That ConfigMap or Secret is called the object.
//
// Exports with spec.rollout that share a channel and a workload form a group. The pass of its
// first member serves them all. Any other export is a group of one. A pass has three parts:
//
//	observe  observe.go reads Kubernetes and one revision of the store. With spec.rollout,
//	         reader.go also asks the channel what it gives the export.
//	decide   decide.go chooses between the stable content and the candidate, with package trial.
//	         delivery.go turns that content into a write of the object, and restarts. Neither does I/O.
//	act      act.go writes the object and the workloads, and then the status that report.go
//	         words. Only then does act_rollout.go send the verdict and change the trials.
//
// A group whose pods all work on the stable content rests: rest.go only repeats its report.
//
// A failed or empty read leaves the object unchanged, and so does another owner. The status
// records a due restart first, and the restart is idempotent, so it happens once
// even if the operator crashes. A label on each workload records the content that it
// runs, and outlives the ConfigExport.
//
// After an edit or a takeover, no pod may have run the stable content. untried.go then holds it
// back for the group's own trial, and previous.go keeps the old content. ownership.go says
// which objects an export may write, and owners.go sets their owner references.
//
// With spec.copyOf, original.go seeds a new object from the live keys, and decides whether an empty read counts.
//
// A group's first export owns each trial's ReplicaSet, and that owns the copies of the candidate, so
// Kubernetes removes them all. The export also owns the failed trial pod that it keeps.
//
// Sensitive keys go only to a Secret. No message quotes them, and their digest is keyed.
//
// cmd/operator calls Setup.
package configexport
