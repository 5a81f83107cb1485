// Package driver runs rollouts on a member. It adds the clock, the goroutines and the I/O
// to the pure packages rollout and readertable.
//
// Every member sends its readers' reports to the leader, outside the Raft log. The leader keeps
// them in a table, calls rollout.Decide for each running rollout, and proposes the result.
// A new leader starts with an empty table. The package never decides on a rollout itself.
//
//	driver.go        Driver, and what it needs from the node
//	leader_calls.go  calls from any member to the leader
//	readers.go       sends the reports, and keeps the leader's table
//	rollouts.go      runs each decision when it is due; ../decide.go sets that interval
//
// internal/node creates and runs the [Driver]. The gate calls it for clients' requests.
package driver
