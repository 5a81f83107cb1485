// Package configchannel keeps a store's channel equal to a ConfigChannel, starts a
// rollout for each change of its keys, and runs the Prometheus checks. The store's
// leader moves the readers.
//
// The channel and the resource's status each record the last rollout. So a withdrawal
// or an undo survives the loss of either.
//
//	controller.go  one reconcile: observe, decide, act, report
//	observe.go     reading the decision's input
//	act.go         executing its action
//	keys.go        reading the keys, and noting when they last changed
//	blockers.go    reading what can block a start: an emptied layer, and the channel of spec.after
//	edits.go       the edits of exports that a start waits for
//	overridden.go  the changed fields that that channel overrides
//	decision/      the decision, without clock or I/O
//	withdrawn.go   the warning that a rollout brings withdrawn changes back
//	deletion.go    deleting the channel of a deleted resource
//	releases.go    deleting generated releases that are unused
//	neighbors.go   the ConfigSets and ConfigExports that concern a channel
//	checks.go      running rounds of checks
//	prometheus.go  one query; prometheus_secret.go has its credentials
//	metrics.go     the status metric
//
// Command operator calls it.
package configchannel
