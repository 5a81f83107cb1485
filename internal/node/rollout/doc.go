// Package rollout decides which readers get the candidate release of a rollout, and when the rollout ends.
// docs/reference/rollouts.md has the rules, and rules_*_test.go has an example of each.
//
// The leader calls [Decide] once a second, and proposes the channel's next record. Each member
// reads that record in [Choose], to give a reader the stable release or the candidate.
// Missing evidence never advances a rollout, and nothing advances it before a required approval.
// The package reads no clock and does no I/O.
//
// # Terms
//
//   - The record is the replicated config.Channel. It survives an election, unlike the reader table, in which
//     the leader keeps the readers' reports.
//   - A reader group is all readers that request the same document. The record calls a group a document.
//   - An export is a ConfigExport: one reader that reports for all pods of its workloads. It first runs the
//     candidate in an extra trial pod. Exports that share a workload form an export group, and act as one.
//   - An importer is a ConfigSet that copies the document into its own keys, and tries it in its own rollouts.
//     Steps treat it like a program. As with an export, only its own rejection counts against the candidate, and no
//     tolerance covers that. It may ask the rollout to skip it, and then counts as having left.
//   - A canary is a reader that the leader picks by name to try the candidate.
//   - A bake is the time for which a step's readers must run the candidate without failing.
//   - A rescue gives the candidate early to readers that fail on the stable release.
//
// A decision has three parts: observe, classify and plan.
//
// # Observe
//
// observe.go reduces each row of the reader table to a [reader]: its presence, its health on the stable release,
// and its health on the candidate. That file and reader.go interpret restarts, exits, silence, timeouts and the
// incomplete reports of old agents.
//
// # Classify
//
// classify.go gives each reader a [readerClass], by this table:
//
//	stable \ candidate | unknown      works     fails
//	-------------------+------------------------------
//	works              | untried      accepted  regressed
//	unknown            | untried      accepted  suspect
//	fails              | needsRescue  rescued   failedOnBoth
//
// A suspect gets the stable release next, which moves it to regressed or failedOnBoth. A reader that is away has
// the class left, silent or lost instead, unless it has regressed. tally.go then counts the classes, for each
// group and in total.
//
// # Plan
//
// plan.go makes the next record, in the order that [decider.plan] lists.
//
//	groups.go     Each reader group has one [phase]: does the step need evidence from it?
//	attempt.go    The record notes a revert, and that an export's workloads have the candidate.
//	rescue.go     Readers that fail on the stable release get the candidate early.
//	pin.go        Readers that failed on the candidate are pinned to the stable release.
//	stop.go       Failures beyond the tolerance stop the rollout.
//	halt.go       A stopped rollout is withdrawn or, while another reader needs the candidate, halted.
//	canaries.go   The leader picks canaries, and replaces the canaries that are gone.
//	silence.go    The silence of an export, or of the operator's check, blocks the step.
//	bake.go       A step waits for acceptances, the bake, new reports and checks.
//	late.go       It continues without late readers that the policy tolerates.
//	steps.go      A step begins, or the rollout completes.
//	percentage.go A step's percentage selects readers by the hashes of their names.
//
// progress.go and turnover.go describe the result for people.
//
// # Where a new rule goes
//
//	another way to fail on the candidate         a [failure] in reader.go, set in observe.go, worded in stop.go
//	another meaning of a reader's health         classify.go
//	another reason to withdraw                   stop.go
//	another condition for the end of a step      bake.go
//	another condition for the start of a step    the callers of beginStep, in steps.go and plan.go
//	another preference in picking a canary       canaries.go
//	another reader that gets the candidate       choice.go, by a field of the record
//
// Add a row for the rule to a table test. A new field of the record needs a new feature level.
//
// The actions that people and the operator take on a channel are in action.go, approval.go, layers.go,
// releases.go and retry.go. request.go has the request for an action, and its checks.
package rollout
