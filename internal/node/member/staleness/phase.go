package staleness

// Phase says how a member treats its clients. In every phase but Current, the member is stale.
type Phase uint8

const (
	// Current means that the member keeps up, or hasn't passed its first read barrier yet.
	Current Phase = iota
	// Waiting means that the member is about to send its clients away. It first gives its peers time to report
	// that they lag too, because the first of several overloaded members still sees healthy peers.
	Waiting
	// Holding means that the member keeps its clients, because a majority of the voters lags, or all members lack
	// CPU. Clients that reconnected would only add their TLS handshakes to the overload.
	Holding
	// Stale means that the member sends its clients away, because another member may serve them.
	Stale
	// QuorumLost means that the member has found no current peer, although each client has had several turns to
	// leave. It keeps the clients that come back, who would otherwise reconnect in a loop.
	QuorumLost
)

// PrefersPeer reports whether a client is likely to be served better by a peer, if one is current.
func (p Phase) PrefersPeer() bool { return p == Waiting || p == Stale }

// MayBeCutOff reports whether the member may be the only one that can't serve linearizable reads, and has no
// reason left to wait. A client whose read has failed should then try a new connection.
func (p Phase) MayBeCutOff() bool { return p == Stale || p == QuorumLost }
