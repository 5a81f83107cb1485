// Package rollouts holds the channel, rollout and readers commands. Package cli adds them to the tree.
//
// The leader drives a rollout. These commands only send requests, wait, and run the user's checks.
//
//	channel.go   channel set, get and delete
//	list.go      channel list
//	readers.go   readers list and wait
//	start.go     rollout start
//	preview.go   the fields that a rollout changes; snapshot.go reads the keys, and preview_print.go prints them
//	rollout.go   rollout wait, status, promote, withdraw and undo
//	approve.go   rollout approve
//	health.go    the failing readers in every summary
//	importers.go the ConfigSets that import a channel
//	withdrawn.go the warning of a withdrawn change that a rollout brings back
//	wait.go      following a rollout; check.go runs its checks
package rollouts
