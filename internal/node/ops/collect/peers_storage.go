package collect

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/member/peers"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

var (
	logDiskSample       = metric.Gauge("conclave_log_disk_bytes", "Disk space used by the log.")
	deadSample          = metric.Gauge("conclave_log_dead_entries", "Obsolete log entries that are still on disk.")
	snapshotsDiskSample = metric.Gauge("conclave_snapshots_disk_bytes", "Disk space used by snapshots.")
	takenSample         = metric.Counter("conclave_snapshots_taken_total", "Snapshots that this node has written.")
	receivedSample      = metric.Counter("conclave_snapshots_received_total", "Snapshots received from a leader.")
	snapshotTimeSample  = metric.Gauge("conclave_snapshot_last_seconds", "Duration of the last snapshot.")
	snapshotSizeSample  = metric.Gauge("conclave_snapshot_last_bytes", "Size of the last snapshot.")

	connectedSample = metric.Gauge("conclave_peer_connected",
		"1 while the control and log connections to the peer are both open.",
		"peer", "member")
	roundTripSample = metric.Gauge("conclave_peer_round_trip_seconds",
		"Round-trip time of the last ping to the peer.", "peer", "member")
	connectsSample     = metric.Counter("conclave_peer_connects_total", "Connections made to the peer.", "peer", "member")
	sentSample         = metric.Counter("conclave_peer_sent_total", "Messages sent to the peer.", "peer", "member")
	peerReceivedSample = metric.Counter("conclave_peer_received_total",
		"Messages received from the peer.", "peer", "member")
	peerDroppedSample = metric.Counter("conclave_peer_dropped_total",
		"Messages to the peer that were dropped, by reason: full, unreachable or too_large.",
		"peer", "member", "reason")
	waitingSample = metric.Gauge("conclave_peer_queue_messages",
		"Messages in the peer's send queue.", "peer", "member")
	waitingBytesSample = metric.Gauge("conclave_peer_queue_bytes", "Bytes in the peer's send queue.", "peer", "member")
	trafficSample      = metric.Counter("conclave_peer_traffic_bytes_total",
		"Bytes sent to or received from the peer.", "peer", "member", "direction")
	peerSnapshotsSample = metric.Counter("conclave_peer_snapshots_total",
		"Complete snapshots sent to or received from the peer.", "peer", "member", "direction")
	acceptedSample = metric.Gauge("conclave_peer_connections", "Open inbound connections from peers.")
	refusedSample  = metric.Counter("conclave_peer_refused_total",
		"Inbound peer connections refused, by reason: handshake or limit.",
		"reason")
	undeliveredSample = metric.Counter("conclave_peer_undelivered_total",
		"Messages dropped because their recipient is no usable peer.")
	resentSample = metric.Counter("conclave_peer_resent_bytes_total",
		"Bytes of writes sent to the same peer again in one term, after a loss or a refusal.")
)

// Peers reports the transport's statistics. It omits former members, which limits the label values.
func Peers(ch chan<- prometheus.Metric, network *peers.Network, membership *raft.Membership) {
	s := network.Transport.Stats()
	acceptedSample.Emit(ch, float64(s.Connections))
	refusedSample.Emit(ch, float64(s.Refused), "handshake")
	refusedSample.Emit(ch, float64(s.TurnedAway), "limit")
	undeliveredSample.Emit(ch, float64(s.Undelivered))
	resentSample.Emit(ch, float64(network.ResentBytes()))
	for _, p := range s.Peers {
		member, ok := membership.Member(p.Member)
		if !ok {
			continue
		}
		name, id := member.Name, p.Member.String()
		connectedSample.Emit(ch, metric.Bool(p.Connected), name, id)
		roundTripSample.Emit(ch, p.RoundTrip.Seconds(), name, id)
		connectsSample.Emit(ch, float64(p.Connects), name, id)
		sentSample.Emit(ch, float64(p.Sent), name, id)
		peerReceivedSample.Emit(ch, float64(p.Received), name, id)
		peerDroppedSample.Emit(ch, float64(p.DroppedFull), name, id, "full")
		peerDroppedSample.Emit(ch, float64(p.DroppedUnreachable), name, id, "unreachable")
		peerDroppedSample.Emit(ch, float64(p.DroppedTooLarge), name, id, "too_large")
		waitingSample.Emit(ch, float64(p.QueuedMessages), name, id)
		waitingBytesSample.Emit(ch, float64(p.QueuedBytes), name, id)
		trafficSample.Emit(ch, float64(p.BytesIn), name, id, "in")
		trafficSample.Emit(ch, float64(p.BytesOut), name, id, "out")
		peerSnapshotsSample.Emit(ch, float64(p.SnapshotsSent), name, id, "out")
		peerSnapshotsSample.Emit(ch, float64(p.SnapshotsReceived), name, id, "in")
	}
}

// Storage reports the log's statistics.
func Storage(ch chan<- prometheus.Metric, log *badgerlog.Log) {
	s, err := log.Stats()
	if err != nil {
		return // The log is closed or unreadable, which other metrics show.
	}
	logDiskSample.Emit(ch, float64(s.LogBytes))
	deadSample.Emit(ch, float64(s.Dead))
	snapshotsDiskSample.Emit(ch, float64(s.SnapshotsBytes))
	takenSample.Emit(ch, float64(s.Snapshots))
	receivedSample.Emit(ch, float64(s.Received))
	snapshotTimeSample.Emit(ch, s.SnapshotTime.Seconds())
	snapshotSizeSample.Emit(ch, float64(s.SnapshotBytes))
}
