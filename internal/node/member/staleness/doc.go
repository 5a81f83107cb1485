// Package staleness detects that a member can't keep up with its cluster, and decides whether the
// member turns unready. Package node runs the Monitor. The gate and the HTTP API act on its Signal.
//
// A member's staleness is the age of its last successful read barrier. Above a threshold, the member is stale.
// Knowing a leader isn't enough: a member with a hung disk or a slow link still knows its leader.
//
// An isolated member can't distinguish a partition from a lost quorum. So it turns unready only on proof that a
// peer is current. Otherwise a lost quorum would empty the Service, and end local reads.
//
// Each client that leaves costs a peer a TLS handshake. So a stale member keeps its clients while a majority lags
// or all members lack CPU, and otherwise sends them away at a bounded rate.
//
// Overloaded members take turns at being current, so a member still counts as lagging 5 s after it was stale. The
// decision needs the peers' own word: a member behind a slow or one-way link also gets no replies, and its clients
// must leave. Peers also say whether they reach a member that keeps up. Otherwise a member that is cut off from a
// healthy leader would keep its clients for as long as a peer's disk hangs. A peer that is starting can't say that, so
// a member also sends its clients away if only its peers have a leader. That rule alone would miss a one-way link, on
// which the member still receives the leader's messages.
//
// The package never decides whether a read is correct. Each linearizable read passes its own barrier.
package staleness
