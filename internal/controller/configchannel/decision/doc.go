// Package decision chooses a ConfigChannel's next step. It has no clock and does no I/O,
// so tests and the fleet simulator run the operator's own decision.
//
// Start at [Decide]. Three terms recur:
//
//   - The keys are what the store has under the prefix now.
//   - The record is the status's copy of the last rollout. It outlives a restore of the store.
//   - Keys are settled once a rollout has carried or overridden them. The operator doesn't start
//     them again, except in a retry.
//
// A method that takes a *Next is a step, and changes only that. Every other method of
// [Observed] is a question, and changes nothing.
//
//	observed.go   the input
//	next.go       the output
//	decide.go     the situations, and the order of the steps
//	policy.go     who owns the channel, and its policy
//	record.go     the record, and which keys it settles
//	start.go      when keys get a rollout, and what a start waits for
//	retry.go      when a withdrawn change is tried again
//	restore.go    what a restored store lacks: the hold, the repairs, and catching up
//	preflight.go  trying the checks before a start
//	checks.go     running the checks of a rollout
//	round.go      from Prometheus's answers to verdicts
//	status.go     the printed columns, and what readers add to Ready
//	deletion.go   whether a channel goes with its resource
//	releases.go   which generated releases may be deleted
//	messages.go   the reasons and messages of Ready
//
// Each rule has a row in a table of rules_*_test.go. Package configchannel observes for the
// decision and carries out its actions.
package decision
