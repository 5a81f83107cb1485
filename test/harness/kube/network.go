package main

import (
	"context"
	"net"
)

// The network of a cluster, here with two nodes:
//
//	namespace NAME-cp                       br0 10.99.0.1/24
//	                                       n1 |          | n2          veth pairs
//	namespace NAME-node1, NAME-node2    eth0 10.99.0.11   eth0 10.99.0.12
//	namespaces of the pods                10.244.1.0/24    10.244.2.0/24
//
// Every namespace routes a node's pod range via that node. There is no masquerading, so pods see each other's
// real addresses. Cutting a link drops packets silently instead of refusing connections.

// makeBridge creates the control plane's namespace and its bridge. The default route leads nowhere, but
// Kubernetes programs need one to determine their own address.
func (c *cluster) makeBridge(ctx context.Context) error {
	if err := addNetns(ctx, c.controlPlaneNetns()); err != nil {
		return err
	}
	return ip(ctx, c.controlPlaneNetns(),
		"link add br0 type bridge",
		"addr add "+controlPlaneIP+"/24 dev br0",
		"link set br0 up",
		"route add default dev br0")
}

// connect creates the node's namespace, its veth pair to the bridge, and its routes.
func (n node) connect(ctx context.Context) error {
	if err := addNetns(ctx, n.netns()); err != nil {
		return err
	}
	if err := ip(ctx, n.cluster.controlPlaneNetns(),
		"link add "+n.bridgePort()+" type veth peer name eth0 netns "+n.netns(),
		"link set "+n.bridgePort()+" master br0 up",
		"route add "+n.podRange()+" via "+n.ip()); err != nil {
		return err
	}
	commands := []string{
		"addr add " + n.ip() + "/24 dev eth0",
		"link set eth0 up",
		"route add default via " + controlPlaneIP,
	}
	for _, other := range n.cluster.nodes() {
		if other.number != n.number {
			commands = append(commands, "route add "+other.podRange()+" via "+other.ip())
		}
	}
	return ip(ctx, n.netns(), commands...)
}

// cut takes the node's link down, so that it can neither send nor receive.
func (n node) cut(ctx context.Context) error {
	return ip(ctx, n.cluster.controlPlaneNetns(), "link set "+n.bridgePort()+" down")
}

// heal brings the node's link up again.
func (n node) heal(ctx context.Context) error {
	return ip(ctx, n.cluster.controlPlaneNetns(), "link set "+n.bridgePort()+" up")
}

// partition blocks traffic between two nodes, including their pods. Both can still reach all other nodes.
func (n node) partition(ctx context.Context, other node) error {
	if err := n.mute(ctx, other); err != nil {
		return err
	}
	return other.mute(ctx, n)
}

// mute drops packets from the node and its pods to another node. The opposite direction still works.
func (n node) mute(ctx context.Context, other node) error {
	return ip(ctx, n.netns(),
		"route replace blackhole "+other.podRange(),
		"route replace blackhole "+other.ip())
}

// join undoes partition and mute. It is idempotent: `replace` ensures that there is a route to delete.
func (n node) join(ctx context.Context, other node) error {
	for _, pair := range [][2]node{{n, other}, {other, n}} {
		from, to := pair[0], pair[1]
		if err := ip(ctx, from.netns(),
			"route replace blackhole "+to.ip(),
			"route delete blackhole "+to.ip(),
			"route replace "+to.podRange()+" via "+to.ip()); err != nil {
			return err
		}
	}
	return nil
}

// deletePodLinks removes the pod interfaces that remain after the node was powered off.
func (n node) deletePodLinks(ctx context.Context) error {
	var links []net.Interface
	if err := inNetns(n.netns(), func() (err error) {
		links, err = net.Interfaces()
		return err
	}); err != nil {
		return err
	}
	for _, link := range links {
		if link.Name == "eth0" || link.Name == "lo" {
			continue
		}
		// The interface may have just disappeared with its pod's namespace, which is fine.
		if err := ip(ctx, n.netns(), "link delete "+link.Name); err != nil && n.hasLink(link.Name) {
			return err
		}
	}
	return nil
}

// hasLink reports whether the node's namespace has the named interface.
func (n node) hasLink(name string) bool {
	err := inNetns(n.netns(), func() error {
		_, err := net.InterfaceByName(name)
		return err
	})
	return err == nil
}
