// Package decision chooses a ConfigChannel's next step. It has no clock and does no I/O,
// so tests and the fleet simulator run the operator's own decision.
//
//	decide.go    the policy, the record of the last rollout, and the next start
//	restore.go   what a restored store has lost, and the repair or hold
//	checks.go    rounds of Prometheus checks, and their verdicts
//	messages.go  the reasons and messages of Ready
//
// Package configchannel observes for it and carries out its actions.
package decision
