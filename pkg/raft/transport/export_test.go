package transport

import "net"

// Address returns the address that the transport listens at.
func (t *Transport) Address() net.Addr { return t.listener.Addr() }

// SnapshotTokens returns how many bytes of snapshots may be sent without a wait.
func (t *Transport) SnapshotTokens() float64 { return t.snapshotRate.Tokens() }
