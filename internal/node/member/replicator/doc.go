// Package replicator connects the store to the Raft replica. It proposes the store's commands and the node's
// own, passes read barriers, and converts the replica's errors to the store's.
//
// It works before the replica exists, and then refuses at once instead of waiting for a leader. Package node sets
// the replica, and its other parts ask the [Replicator] for the members and the leader.
package replicator
