// Package decision chooses a ConfigChannel's next step. It has no clock and does no I/O,
// so tests and the fleet simulator run the operator's own decision.
//
// Start at [Decide]. Four terms recur:
//
//   - The keys are the store's current keys under the channel's prefix.
//   - The record is status.rollout, a copy of the last rollout. It outlives a restore of the store.
//   - A rollout covers the keys if its release has their content, or if a person chose that release instead of
//     them. The operator doesn't roll out covered keys again, except in a retry.
//   - A document stands for a reader group: all readers that request the same layers and files.
//
// A method that takes a *Next is a step, and changes only that Next. Every other method of [Observed] changes
// nothing.
//
//	observed.go   the input
//	next.go       the output
//	decide.go     the situations, and the order of the steps
//	policy.go     who owns the channel, and its policy
//	record.go     the record, and which keys it covers
//	start.go      when keys get a rollout, and what a start waits for
//	retry.go      when a withdrawn change is tried again
//	restore.go    what a restored store lacks: the hold, the repairs, and catching up
//	preflight.go  trying the checks before a start
//	checks.go     running the checks of a rollout
//	round.go      from Prometheus's responses to verdicts
//	status.go     the printed columns, and what readers add to Ready
//	deletion.go   whether a channel is deleted with its resource
//	releases.go   which generated releases may be deleted
//	messages.go   the reasons and messages of Ready
//
// Each rule has a row in a table of rules_*_test.go. Package configchannel reads the input and executes the
// actions.
package decision
