// Package retry decides when the operator tries a withdrawn change again. There are three triggers:
//
//	an outage       readers begin to fail without the change, which may be their fix
//	a new template  a user has edited the workload that rejected the change
//	a schedule      the trial pod never worked, or the evidence was inconclusive
//
// A change that a person withdrew is never retried.
//
// Package decision applies this policy to a channel's rollouts, and package trial to an export's own trials.
package retry
