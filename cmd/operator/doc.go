// Command operator is Conclave's Kubernetes operator. It reconciles RaftClusters with internal/controller/raftcluster,
// and syncs ConfigSets, ConfigExports and ConfigChannels.
//
// It acts only while it holds the leader election Lease. If it loses the Lease, it stops its controllers and
// campaigns again; see internal/controller/lease. It serves no client requests, so healthy clusters keep working
// without it. But only the operator takes a member that is cut off out of the client Service. The chart in
// charts/conclave deploys it.
package main
