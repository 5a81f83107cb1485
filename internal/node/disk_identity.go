package node

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// clusterID returns Options.ClusterID if it is set. Otherwise it hashes the options that all initial nodes
// share, so that each node derives the same ID.
func (o *Options) clusterID() string {
	if o.ClusterID != "" {
		return o.ClusterID
	}
	parts := []string{o.ClusterName}
	if o.DiscoveryService != "" {
		parts = append(parts, "service", o.DiscoveryService, fmt.Sprint(o.InitialMembers))
	} else {
		names := make([]string, len(o.InitialPeers))
		for i, p := range o.InitialPeers {
			names[i] = p.Name
		}
		slices.Sort(names)
		parts = append(parts, "peers")
		parts = append(parts, names...)
	}
	h := sha256.New()
	for _, part := range parts {
		// The length prefix keeps the parts "ab", "c" distinct from "a", "bc".
		fmt.Fprintf(h, "%d:%s,", len(part), part)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// ClusterInEffect returns the ID of the cluster that a node with these options belongs to. The node's
// certificates must be issued for this ID. It comes from the data directory, or from the options if the
// directory is unformatted or has yet to be recovered.
func (o Options) ClusterInEffect() string {
	if id, err := badgerlog.ReadIdentity(o.DataDir); err == nil && id.ClusterID != o.RecoverFrom {
		return id.ClusterID
	}
	o = o.withDefaults()
	return o.clusterID()
}

// loadIdentity reads the node's identity from its data directory. It formats an empty directory for a new
// member. It returns an error if the options contradict the stored identity.
func (o *Options) loadIdentity() (badgerlog.Identity, error) {
	id, err := badgerlog.ReadIdentity(o.DataDir)
	if errors.Is(err, badgerlog.ErrNotFormatted) {
		id = badgerlog.Identity{Member: badgerlog.NewMemberID(), ClusterID: o.clusterID(), Name: o.Name}
		if err := badgerlog.Format(o.DataDir, id); err != nil {
			return badgerlog.Identity{}, err
		}
		o.Logger.Info("formatted the data directory", "dir", o.DataDir, "member", id.Member.String(), "cluster", id.ClusterID)
		return id, nil
	}
	if err != nil {
		return badgerlog.Identity{}, err
	}
	if id.Name != o.Name {
		return badgerlog.Identity{}, fmt.Errorf("data directory %s %s %q, but this node is named %q; correct --data-dir or --name",
			o.DataDir, admin.BelongsToNode, id.Name, o.Name)
	}
	if o.ClusterID != "" && id.ClusterID != o.ClusterID {
		return badgerlog.Identity{}, fmt.Errorf("data directory %s %s %s, not to %s; correct --data-dir or --cluster-id",
			o.DataDir, admin.BelongsToCluster, id.ClusterID, o.ClusterID)
	}
	return id, nil
}
