// Package rollouts holds the channel, rollout and readers commands. Package cli adds them to the tree.
//
// The leader drives a rollout. These commands only send requests, wait, and run the user's checks.
//
//	channel.go   channel set, list, get and delete
//	readers.go   readers list and wait
//	rollout.go   rollout start, wait, status, promote, withdraw and undo
//	approve.go   rollout approve
//	health.go    the failing readers in every summary
//	withdrawn.go the warning of a withdrawn change that a rollout brings back
//	wait.go      following a rollout; check.go runs its checks
package rollouts
