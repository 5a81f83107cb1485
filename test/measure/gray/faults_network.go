//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// These faults break the network of one member, the victim. Every member has its own network namespace. Each
// fault registers its undo step with onHeal.

// nodeGracePeriod is how long Kubernetes takes to mark the pods of a lost host unready.
const nodeGracePeriod = 45 * time.Second

// dropPeerRequests is an nftables action that drops packets to the peer ports. Like a firewall, it passes the
// replies on connections that the receiver opened. Dropping every packet of one direction would stop TCP both
// ways.
const dropPeerRequests = "th dport { " + peerPort + ", " + gossipPort + " } drop"

// filter applies nftables rules to the packets that arrive in a namespace, until the fault ends.
// Packets are dropped at the receiver, because a sender would learn of the drop at once.
func (l *lab) filter(namespace string, rules ...string) error {
	const hook = "type filter hook input priority 0"
	l.onHeal(func() error { return setChain(namespace, "fault", hook) })
	return setChain(namespace, "fault", hook, rules...)
}

// filterFrom applies the actions to the packets that a member receives from the senders.
func (m *member) filterFrom(senders []*member, actions ...string) error {
	var addresses []string
	for _, sender := range senders {
		addresses = append(addresses, sender.ip)
	}
	var rules []string
	for _, action := range actions {
		rules = append(rules, fmt.Sprintf("ip saddr { %s } %s", strings.Join(addresses, ", "), action))
	}
	return m.lab.filter(m.namespace, rules...)
}

// filterInbound applies the actions to the packets from the victim's peers to the victim.
func (l *lab) filterInbound(actions ...string) error {
	return l.victim.filterFrom(l.peersOf(l.victim), actions...)
}

// filterOutbound applies the actions to the packets from the victim to its peers.
func (l *lab) filterOutbound(actions ...string) error {
	for _, peer := range l.peersOf(l.victim) {
		if err := peer.filterFrom([]*member{l.victim}, actions...); err != nil {
			return err
		}
	}
	return nil
}

// filterHost applies an action to all of the victim's packets, except the packets of its kubelet.
func (l *lab) filterHost(action string) error {
	return errors.Join(
		l.filter(l.victim.namespace, fmt.Sprintf("iifname eth0 ip saddr != %s %s", kubeletIP, action)),
		l.filter(l.trial.Namespace, fmt.Sprintf("ip saddr %s ip daddr %s %s", l.victim.ip, clientIP, action)),
		l.filterOutbound(action))
}

func dropPeerPackets(_ context.Context, l *lab) error {
	return errors.Join(l.filterInbound("drop"), l.filterOutbound("drop"))
}

func rejectPeerPackets(_ context.Context, l *lab) error {
	// The first action lets the other side's resets arrive.
	actions := []string{"tcp flags & rst == rst accept", "meta l4proto tcp reject with tcp reset", "reject"}
	return errors.Join(l.filterInbound(actions...), l.filterOutbound(actions...))
}

func blockInbound(_ context.Context, l *lab) error {
	return l.filterInbound(dropPeerRequests)
}

func blockOutbound(_ context.Context, l *lab) error {
	return l.filterOutbound(dropPeerRequests)
}

func cutLinkToLeader(ctx context.Context, l *lab) error {
	leader, err := l.findLeader(ctx)
	if err != nil {
		return err
	}
	return cutLink(l.victim, leader)
}

func cutLinkToFollower(ctx context.Context, l *lab) error {
	leader, err := l.findLeader(ctx)
	if err != nil {
		return err
	}
	followers := l.peersOf(leader)
	return cutLink(followers[0], followers[1])
}

func cutLink(a, b *member) error {
	return errors.Join(a.filterFrom([]*member{b}, "drop"), b.filterFrom([]*member{a}, "drop"))
}

// loseHost drops all of the victim's traffic. Its pod stays ready for nodeGracePeriod, as on a host that has
// vanished.
func loseHost(ctx context.Context, l *lab) error {
	l.victim.hostLost.Store(true)
	l.onHeal(func() error {
		l.victim.hostLost.Store(false)
		return nil
	})
	if err := l.filterHost("drop"); err != nil {
		return err
	}
	if sleep(ctx, nodeGracePeriod) {
		l.victim.setReady(false)
	}
	return nil
}

func losePackets(_ context.Context, l *lab) error {
	return l.filterHost("numgen random mod 100 < 30 drop")
}

// dropLargePackets acts like a tunnel with a wrong MTU: heartbeats pass, but a large entry never arrives.
func dropLargePackets(_ context.Context, l *lab) error {
	const action = "meta length > 1400 drop"
	return errors.Join(l.filterInbound(action), l.filterOutbound(action))
}

// slowLink limits the traffic from the peers to the victim to 128 kbit/s.
func slowLink(_ context.Context, l *lab) error {
	return l.limitInbound(128, 4500)
}

// limitInbound limits the rate and the queue of the traffic from the peers to the victim. Client traffic isn't limited.
func (l *lab) limitInbound(kilobits, queueBytes int) error {
	device := bridgePort(l.victim.name)
	script := []string{
		"qdisc add dev " + device + " root handle 1: htb",
		fmt.Sprintf("class add dev %s parent 1: classid 1:1 htb rate %dkbit", device, kilobits),
		fmt.Sprintf("qdisc add dev %s parent 1:1 bfifo limit %d", device, queueBytes),
	}
	for _, peer := range l.peersOf(l.victim) {
		script = append(script,
			"filter add dev "+device+" parent 1: protocol ip u32 match ip src "+peer.ip+" flowid 1:1")
		// Segmentation offload would put packets of up to 64 KiB into the queue.
		if err := runIP(peer.namespace, "link set eth0 gso_max_segs 1"); err != nil {
			return err
		}
	}
	l.onHeal(func() error { return execute("tc", "qdisc", "del", "dev", device, "root") })
	return executeScript(script, "tc", "-batch", "-")
}
