// Package member is the folder of the packages that keep one Raft member running: its disk, its peers, its memory, and
// its knowledge of how current its data is.
//
// They know nothing of HTTP routes or rollouts. Package replicator connects the store to the replica. The folder itself
// has no code.
package member
