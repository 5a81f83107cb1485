//go:build linux

package consul

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// relayFirstMember restarts the first member as a follower behind a relay. Adapters ask that
// member first. After cut, it still serves clients, but hears nothing from the leader.
func (s *store) relayFirstMember() (cut func()) {
	s.nodes[0].Kill()
	s.put("pay/other", "elects another leader")
	listener, err := net.Listen("tcp", s.nodes[0].Peer)
	must(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	hidden := newAddress(s.t)
	relay := func(from net.Conn) {
		defer from.Close()
		to, err := net.Dial("tcp", hidden)
		if err != nil {
			return
		}
		defer to.Close()
		context.AfterFunc(ctx, func() { _ = to.Close() })
		go func() { _, _ = io.Copy(to, from) }()
		_, _ = io.Copy(from, to)
	}
	go func() {
		for from, err := listener.Accept(); err == nil; from, err = listener.Accept() {
			go relay(from)
		}
	}()
	s.nodes[0].Start("--peer", hidden)
	awaitText(s.t, func() string { return send(s.t, "GET "+s.ops[0]+"/quorumz", "").String() }, "200 ")
	return func() {
		cancel()
		awaitText(s.t, func() string { return send(s.t, "GET "+s.endpoints[0]+"/v1/cluster", "").body }, `"leader":""`)
	}
}

func TestACutOffMemberHidesNoRolloutOrRelease(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 3)
	s.put("pay/db/url", "one")
	_, err := s.SetChannel(t.Context(), "pay", "live", client.ChannelPolicy{Prefix: "db/"}, client.ChannelWriteOptions{})
	must(t, err)
	first, err := s.StartRollout(t.Context(), "pay", "live", client.StartOptions{})
	must(t, err)
	cut := s.relayFirstMember()
	channel, releases, probed := s.startAdapter("--channel", "live"), s.startAdapter(), s.startAdapter()
	result := channel.block("pay/db/url?raw", first.StableSince+1)
	cut()

	s.put("pay/db/url", "two")
	s.cli("release", "create", "pay", "v2", "--prefix", "db/")
	releases.expect("GET pay.v2/db/url?raw&stale", "", "200 two")
	_, err = s.StartRollout(t.Context(), "pay", "live", client.StartOptions{})
	must(t, err)
	_, err = s.PromoteRollout(t.Context(), "pay", "live", client.RolloutOptions{})
	must(t, err)
	result().expect(t, "200 two")

	send(t, "GET "+probed.status+"/readyz", "").expect(t, "200")
	s.nodes[1].Kill()
	awaitText(t, func() string { return send(t, "GET "+probed.status+"/readyz", "").String() }, "503 ")
}

// It takes half a minute, which is the length of one poll or watch.
func TestBlockingQueriesLeaveACutOffMember(t *testing.T) {
	tier.Release(t)
	s := startStore(t, 3)
	cut, index := s.relayFirstMember(), s.put("pay/db/url", "one")
	results := []func() apiResponse{
		s.startAdapter().block("pay/db/url?", index), s.startAdapter().block("pay/db/?recurse", index),
	}
	cut()
	index = s.put("pay/db/url", "two")
	for _, result := range results {
		result().expect(t, "200 dHdv").expectIndex(t, index)
	}
}
