package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Exists asks each peer once, and reports whether any says that the cluster has already formed. It needs no data
// directory, and can't help to form a cluster. o names this node and its cluster, and holds its TLS settings.
func Exists(ctx context.Context, o transport.Options, peers []Peer) (bool, error) {
	// A transport always listens, but this one only dials.
	o.ListenAddress = "localhost:0"
	o.Receive = func(raft.Message) {}
	t, err := transport.Listen(ctx, o)
	if err != nil {
		return false, err
	}
	defer t.Close()
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	// The announcement lists no members, and peers form a cluster only with nodes that list all of them.
	own := wire.Bootstrap{Name: o.Name, MemberID: o.Member, Address: o.Address, ClusterID: o.ClusterID}
	formed := make([]bool, len(peers))
	var requests sync.WaitGroup
	for i, peer := range peers {
		if peer.Name == o.Name {
			continue
		}
		requests.Go(func() {
			reply, err := t.Announce(ctx, peer.Name, peer.Address, own)
			formed[i] = err == nil && reply.Initialized
		})
	}
	requests.Wait()
	return slices.Contains(formed, true), nil
}
