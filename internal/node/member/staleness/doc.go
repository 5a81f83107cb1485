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
// The package never decides whether a read is correct. Each linearizable read passes its own barrier.
package staleness
