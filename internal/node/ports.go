package node

import (
	"context"
	"net/http"
	"os"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/console"
	"github.com/conclave-dev/conclave/internal/node/console/tour"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/ops/opsapi"
	"github.com/conclave-dev/conclave/internal/node/serving/clientport"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/client"
)

// portOptions returns the options of the node's ports.
func (o *Options) portOptions() clientport.Options {
	listen := Addresses{HTTP: o.HTTP, HTTPS: o.HTTPS, Peer: o.Peer, Ops: o.Ops}
	if o.HTTP == Off {
		listen.HTTP = ""
	}
	return clientport.Options{
		Name:              o.Name,
		ClusterID:         o.ClusterInEffect(),
		Listen:            listen,
		PeerTLS:           o.PeerTLS,
		ClientTLS:         o.ClientTLS,
		ServerTLS:         o.ServerTLS,
		OpsTLS:            o.OpsTLS,
		IdentityFile:      o.IdentityFile,
		AdminTokenFile:    o.AdminTokenFile,
		OperatorTokenFile: o.OperatorTokenFile,
		PlaintextTokens:   o.PlaintextTokens,
		Audit:             o.Audit,
		MemoryLimit:       o.MemoryLimit,
		Logger:            o.Logger,
	}
}

// clientAPIOptions returns the options of the client API.
func (n *node) clientAPIOptions() httpapi.Options {
	hosts := n.options.Hosts
	if host, err := os.Hostname(); err == nil && len(hosts) == 0 {
		hosts = []string{strings.ToLower(host)}
	}
	var web http.Handler
	if !n.options.NoConsole {
		web = console.Handler(tour.Handler(n.options.Playground), func() string { return n.ports.Callers.TokenOrigin() })
	}
	budgets := n.options.budgets()
	return httpapi.Options{
		Store:             n.store,
		Cluster:           clusterView{n},
		Settings:          n.settings,
		Hosts:             hosts,
		Logger:            n.options.Logger,
		MaxBodyBytes:      budgets.BodyBytes,
		MaxReplyBytes:     budgets.ReplyBytes,
		MaxEventBytes:     budgets.EventBytes,
		Console:           web,
		InitialAccessMode: n.options.InitialAccessMode,
		Hold:              n.checkReaderHold,
		Readers:           n.rollouts.Readers(),
		Rollouts:          n.rollouts.Rollouts(),
		Disks:             cluster.NewPurgeSurvey(n.poller).Disks,
		Survey:            n.poller.PollNow,
		ClusterID:         n.options.ClusterInEffect(),
		Staleness:         n.staleness.Signal(),
		Forwarder:         n.forwarder,
	}
}

// newOperationsAPI returns the handler of the operations port.
func (n *node) newOperationsAPI() (http.Handler, error) {
	return opsapi.New(opsapi.Options{
		Node:              operations{n},
		Admin:             operations{n},
		Metrics:           n.metrics.registry,
		AdminTokenFile:    n.options.AdminTokenFile,
		OperatorTokenFile: n.options.OperatorTokenFile,
		Backups:           operations{n},
		BackupTokenFile:   n.options.BackupTokenFile,
		RestoreTokenFile:  n.options.RestoreTokenFile,
		ClusterID:         n.options.ClusterInEffect(),
		Log:               n.options.Logger,
	})
}

// clusterView provides the data of GET /v1/cluster.
type clusterView struct{ *node }

// Cluster implements httpapi.Cluster. It combines this node's status with the other members' cached reports.
func (c clusterView) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	s := operations(c).Status()
	view := client.Cluster{
		ClusterID:      s.ClusterID,
		Name:           s.Name,
		Version:        s.Version,
		Ready:          s.Ready,
		NotReadyReason: s.NotReadyReason,
		Leader:         s.Leader,
		Term:           s.Term,
		CommitIndex:    s.CommitIndex,
		AppliedIndex:   s.AppliedIndex,
	}
	for _, m := range s.Members {
		view.Members = append(view.Members, client.Member{
			MemberID: m.MemberID, Name: m.Name, Role: m.Role,
			MatchIndex: m.MatchIndex, SinceContactMillis: m.SinceContactMillis,
		})
	}
	c.poller.DescribeMembers(view.Members)
	return httpapi.ClusterStatus{Cluster: view, Warning: c.plaintextWarning()}, nil
}
