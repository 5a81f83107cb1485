// Package configexport keeps a ConfigMap or Secret equal to a prefix of a store, and restarts
// the workloads that use it. That ConfigMap or Secret is called the object.
//
// Exports with spec.rollout that share a channel and a workload form a group. The reconcile of its first export
// handles them all. Any other export is a group of one. A reconcile has three parts:
//
//	observe  observe.go reads Kubernetes and one revision of the store. With spec.rollout,
//	         reader.go also asks the channel what it gives the export.
//	decide   decide.go chooses between the stable content and the candidate, with package trial.
//	         delivery.go turns that content into a write of the object, and restarts. Neither does I/O.
//	act      act.go writes the object and the workloads, and then the status that report.go
//	         builds. Only then does act_rollout.go send the verdict and change the trials.
//
// The stable content is the content that the export's spec selects; for a channel, that is its stable release. A group
// whose pods all work on the stable content is idle, and only repeats its report (idle.go).
//
// An existing object stays unchanged after a failed or empty read, and if it has another owner. The status records
// a due restart first, and the restart is idempotent, so it happens once even if the operator crashes. A label on
// each workload records the content that it runs, and outlives the ConfigExport.
//
// After an edit of the export, or its takeover of an existing object, the stable content may be untried: no pod
// has run it. untried.go then holds it back for the group's own trial, and previous.go keeps the old content.
// reinstall.go exempts the workloads of a new installation.
// ownership.go says which objects an export may write, and owners.go sets their owner references.
// field_owners.go leaves an object's entries to the deploy tool that may take it over.
// immutable.go blocks the changes of an object that nodes no longer watch.
//
// With spec.copyOf, the object is a copy of a user's ConfigMap, and package copystate says when it is written.
// original.go collects the facts for that, and seed.go writes a deploy's content, unless seed_approval.go holds it
// back. With spec.templateHash, each pod template has its own copy, and old_copies.go lets Kubernetes delete the
// earlier ones.
//
// sources.go finds the layers and files that are missing, and mistakes.go stalls an export that needs a person.
//
// Package verdict says when a change is delivered. evidence.go collects its input. Package podread says
// whether a pod may have read earlier content. unwatched.go finds the changes that the operator may have missed.
//
// A group's first export owns each trial's ReplicaSet, and that owns the copies of the candidate, so
// Kubernetes removes them all. The export also owns the failed trial pod that it keeps.
//
// Sensitive keys go only to a Secret. No message quotes them, and their digest is keyed.
//
// cmd/operator calls Setup.
package configexport
