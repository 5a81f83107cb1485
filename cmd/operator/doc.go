// Command operator is Conclave's Kubernetes operator. It reconciles RaftClusters with internal/controller, and
// syncs ConfigSets, ConfigExports and ConfigChannels.
//
// It acts only while it holds the leader election Lease. It exits with an error if it loses the Lease, and
// releases the Lease on shutdown. It serves no client requests, so clusters keep working without it. The chart
// in charts/conclave deploys it.
package main
