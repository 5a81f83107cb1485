// Package rollout decides who gets the candidate of a rollout, and when the rollout ends.
// docs/understand/rollouts.md has the rules, and rules_*_test.go an example of each.
//
// The leader calls [Decide] once a second, and proposes the channel's next record. Each member
// reads that record in [Choose], to give a reader the stable release or the candidate.
// Missing evidence never advances a rollout, and nothing advances it before a required approval.
// The package reads no clock and does no I/O.
//
// A decision has three parts.
//
// # Observe
//
// observe.go reduces each row of the table of readers to a [reader]: its presence, its health
// on the stable release, and its health on the candidate. Restarts, exits, silence, timeouts
// and the gaps of old agents end there and in reader.go. No other file reads a row's history.
//
// # Judge
//
// judge.go gives each reader a [standing], by this table:
//
//	stable \ candidate | unknown      works     fails
//	-------------------+------------------------------
//	works              | untried      accepted  blamed
//	unknown            | untried      accepted  suspect
//	fails              | needsRescue  rescued   excused
//
// A suspect gets the stable release next, which moves it to blamed or excused. A reader that is
// away stands outside the table, as left, silent or lost, unless it is blamed.
// tally.go then counts the standings, for each document and for all.
//
// # Plan
//
// plan.go makes the next record, in the order that [decider.plan] lists.
//
//	documents.go  Each document has one [phase]: does the step need evidence for it?
//	attempt.go    The record notes a revert, and that an export's workloads have the candidate.
//	rescue.go     Readers that fail on the stable release get the candidate early.
//	spare.go      Readers that failed on the candidate get the stable release.
//	fault.go      Evidence beyond the tolerance stops the rollout.
//	halt.go       It is withdrawn or, while another reader needs the candidate, halted.
//	triers.go     The leader names readers to try the candidate, and replaces those that go.
//	silence.go    The silence of an export, or of the operator's check, holds the step.
//	bake.go       A step waits for acceptances, the bake, new reports and checks.
//	steps.go      A step begins, or the rollout completes.
//
// progress.go describes the result for people, and features.go says what the feature level allows.
//
// # Where a new rule goes
//
//	another way to fail on the candidate         a [failure] in reader.go, set in observe.go, worded in fault.go
//	another meaning of a reader's health         judge.go
//	another reason to withdraw                   fault.go
//	another condition for the end of a step      bake.go
//	another condition for the start of a step    the callers of beginStep, in steps.go and plan.go
//	another preference for the reader that tries triers.go
//	another reader that gets the candidate       choice.go, by a field of the record
//
// Add its row to a table test. A new field of the record needs a new feature level.
//
// The other files hold what people and the operator do to a channel: action.go, approval.go,
// releases.go and retry.go.
package rollout
