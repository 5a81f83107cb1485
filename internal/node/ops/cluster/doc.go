// Package cluster gathers the facts that a node learns from its peers outside the Raft log. It forms a new cluster,
// polls the members for their reports, and lists the nodes of other clusters that call.
//
// It never proposes a command or changes the membership. Package node runs it, and package settings reads the
// reports.
//
//	bootstrap.go           form a cluster, only with all initial peers
//	poll.go, exchange.go   poll the members, and reply to their polls
//	reports.go             a member's report, and the latest one of each
//	purge.go               how far the members are with a purge
//	unknown_peers.go       nodes of another cluster with the same ID
package cluster
