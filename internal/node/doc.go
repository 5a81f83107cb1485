// Package node assembles one member from the Raft log, the peer transport, the
// replica, the store and the ports. cmd/node calls it.
//
// Run covers a node's life cycle: it opens the ports and the log, forms or joins the cluster, serves, drains and
// stops. It returns after all its goroutines have ended. The subpackages are the node's parts. ARCHITECTURE.md
// lists them.
//
//	node.go, options*.go, exit_codes.go      Run; the node type owns all parts
//	replica.go, ports.go, rollout_driver.go  connect the replica, the ports and the rollout driver
//	ports_exposure.go                        the rules for a new cluster that other machines can reach
//	cluster_*.go                             detect this member's removal, and a duplicate of it
//	state_*.go                               apply the log to the state, and compare members' states
//	read_*.go                                detect staleness, and forward reads to a peer
//	disk_*.go                                the data directory's identity, and its problems at the start
//	ops_*.go                                 the operations port: status, probes and admin requests
//	backup.go, restore*.go, recover*.go      back up; form a cluster from a backup or one survivor
//	metrics.go, logging.go                   metrics, and limits on repeated log lines
//
// A node that stops never changes the membership. A node without data forms a
// cluster only if all initial peers are without data too. The package knows
// nothing of Kubernetes.
package node
