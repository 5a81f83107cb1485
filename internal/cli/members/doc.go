// Package members holds the members commands, which use the nodes' operations ports. Package cli
// adds them to the tree, and package backup uses AdminClient.
//
// A change is conditional on the membership that was read, and is never resent after an unknown outcome.
//
//	client.go       AdminClient: addresses and the admin token
//	leader.go       finding the leader
//	one_cluster.go  noticing nodes of another cluster
//	dial.go         waiting for a node that is starting
//	members.go      the group, and list
//	change.go       add, promote, remove and transfer
//	snapshot.go     snapshot
//	verify.go       verify
//	advice.go       what to do after an error
package members
