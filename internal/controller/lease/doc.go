// Package lease runs the operator's controllers while their process holds the leader election Lease.
//
// controller-runtime's own leader election ends the process when it loses the Lease, and the kubelet then delays
// each restart by up to five minutes. An [Elector] campaigns again instead. The manager, with its cache, probes
// and metrics, lives as long as the process. The controllers live for one term: a period in which the process
// holds the Lease without a gap. So no controller remembers anything from before another replica's term.
//
// A term ends before another replica can acquire the Lease. That cancels the controllers' context, and [Fence]
// refuses their remaining requests. A request that was sent before then may still take effect.
//
// cmd/operator adds the Elector to its manager.
package lease
