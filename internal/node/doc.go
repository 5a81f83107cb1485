// Package node assembles one member from the Raft log, the peer transport, the
// replica, the store and the ports. cmd/node calls it.
//
// Run is a node's whole life: it opens the ports and the log, forms or joins the
// cluster, serves, drains and stops. It returns after all its goroutines have ended.
// The packages below this one are the node's parts. ARCHITECTURE.md lists them.
//
//	node.go, options.go   Run and its options; the node type owns all parts
//	replica.go            starts the replica and the tasks that need it
//	adapters.go           connects replica and store, in both directions
//	identity.go, exit.go  the data directory's identity; exit codes
//	bootstrap.go          forms a new cluster
//	survey.go             asks members for their feature levels and limits
//	settings.go           the store's settings, with store_setup.go, level.go and cleanup.go
//	access.go             the minimum access mode
//	leader.go             calls from any member to the leader
//	readers.go            sends readers' reports to the leader, and keeps its table
//	rollouts.go           moves the channels while this member leads
//	memory.go             the memory budget, with limits.go, raftmemory.go and hugepages_*.go
//	readiness.go          decides /readyz; removal.go detects this member's removal
//	staleness.go          connects the staleness monitor; forwarding.go connects forwarded reads
//	serve.go              builds the handlers of the client and operations ports
//	operations.go         status and health, with hashes.go
//	steward.go            membership changes, snapshots and verification
//	backup.go             streams a backup
//	restore*.go           forms a cluster from a backup
//	recover*.go           forms a cluster from one survivor
//	metrics*.go           the metrics of docs/reference/metrics.md
//	logging.go            limits repeated log lines
//
// A node that stops never changes the membership. A node without data forms a
// cluster only if all initial peers are without data too. The package knows
// nothing of Kubernetes.
package node
