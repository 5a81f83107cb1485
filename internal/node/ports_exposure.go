package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/ops/settings"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// A port is exposed if it listens beyond loopback. A new cluster needs TLS on its exposed ports, and its store starts
// enforced if a client port is exposed. Neither rule applies to a cluster that exists, or to a node that joins one:
// its clients may lack credentials, and its members can't turn TLS on one by one.

// isManaged reports whether the operator runs this node. The RaftCluster then decides on TLS and the access mode.
func (o *Options) isManaged() bool { return o.OperatorTokenFile != "" && o.DiscoveryService != "" }

// A plaintextPort is an exposed port without TLS.
type plaintextPort struct{ flag, address, tlsFlag string }

// plaintextPorts returns the exposed ports without TLS, or nil if the admin has accepted them. The HTTP port doesn't
// count if there is also an HTTPS port, because it then refuses tokens, and serves only what rules allow to anonymous
// callers.
func (n *node) plaintextPorts() (ports []plaintextPort) {
	o, listening := &n.options, n.ports.Addresses()
	if o.Insecure || o.isManaged() {
		return nil
	}
	check := func(port plaintextPort, tlsDir string) {
		if tlsDir == "" && settings.IsExposed(port.address) {
			ports = append(ports, port)
		}
	}
	check(plaintextPort{"--http", listening.HTTP, "--client-tls"}, o.ClientTLS)
	check(plaintextPort{"--peer", listening.Peer, "--peer-tls"}, o.PeerTLS)
	check(plaintextPort{"--ops", listening.Ops, "--ops-tls"}, o.OpsTLS)
	return ports
}

// plaintextWarning names the plaintext ports and the remedies. It returns "" if there is no such port.
func (n *node) plaintextWarning() string {
	var listeners, tlsFlags []string
	for _, port := range n.plaintextPorts() {
		listeners = append(listeners, port.flag+" "+port.address)
		tlsFlags = append(tlsFlags, port.tlsFlag)
	}
	if len(listeners) == 0 {
		return ""
	}
	return fmt.Sprintf("node %s listens beyond loopback without TLS (%s), so the network can read and forge its traffic; "+
		"set %s as docs/operate/tls.md describes, listen on 127.0.0.1, or accept the risk with --insecure",
		n.options.Name, strings.Join(listeners, ", "), strings.Join(tlsFlags, ", "))
}

// enforcesByDefault reports whether a store that this node helps to form starts enforced without a flag.
func (n *node) enforcesByDefault() bool {
	o, listening := &n.options, n.ports.Addresses()
	hasExposedClientPort := settings.IsExposed(listening.HTTP) || settings.IsExposed(listening.HTTPS)
	return hasExposedClientPort && o.InitialAccessMode == "" && !o.isManaged()
}

// formationError returns why this node may not form a new cluster, or nil if it may.
func (n *node) formationError() error {
	var errs []error
	if warning := n.plaintextWarning(); warning != "" {
		errs = append(errs, errors.New(warning))
	}
	if n.enforcesByDefault() && !n.options.hasAdmin() {
		errs = append(errs, errors.New("a new store enforces access rules if a client port listens beyond loopback, "+
			"and needs an admin to write the first rule; set --admin-token-file, "+
			"or let anybody read and write with --initial-access-mode open"))
	}
	return errors.Join(errs...)
}

// discoveryTimeout is how long checkFormation waits for the SRV records of the initial peers.
const discoveryTimeout = 5 * time.Second

// checkFormation returns an error if this node, which has no log, would form a cluster although it may not.
//
// A member that has lost its disk starts with the same settings as on its first day, and must be able to rejoin. So the
// node asks its peers, and waits to be added if the cluster exists.
func (n *node) checkFormation(ctx context.Context) error {
	o := &n.options
	refusal := n.formationError()
	if refusal == nil || o.InitialState == InitialExisting {
		return nil
	}
	discovering, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	// An error leaves no peer to ask, and the rejection stands.
	peers, _ := discoverPeers(discovering, o, nil)
	self := transport.Options{
		Member:    badgerlog.NewMemberID(),
		Name:      o.Name,
		Address:   o.ownAddress(),
		ClusterID: o.ClusterInEffect(),
		Logger:    slog.New(slog.DiscardHandler),
	}
	n.ports.SecurePeers(&self)
	exists, err := cluster.Exists(ctx, self, peers)
	if !exists {
		return fmt.Errorf("can't form a new cluster (to join an existing one, use --initial-state existing): %w",
			errors.Join(refusal, err))
	}
	o.InitialState = InitialExisting
	return nil
}
