//go:build linux

package consul

import (
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAChannelShowsOnlyItsStableRelease(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 1, "--initial-access-mode", "enforced")
	token := writeFile(t, t.TempDir(), "token", s.cli("access", "token", "create", "app"))
	s.setRules(`{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/"]}`)
	a := s.startAdapter("--channel", "live", "--client-token-file", token)
	stable := func(channel *client.Channel, err error) uint64 {
		t.Helper()
		must(t, err)
		return channel.StableSince + 1
	}
	s.put("pay/app/db/url", "one")
	a.expect("GET pay/app/db/url", "", "403 no channel live")
	stable(s.SetChannel(t.Context(), "pay", "live", client.ChannelPolicy{Prefix: "app/"}, client.ChannelWriteOptions{}))
	a.expect("GET pay/app/db/url", "", "503 stable release")
	first := stable(s.StartRollout(t.Context(), "pay", "live", client.StartOptions{}))
	a.expect("GET pay/app/db/url?raw", "", "200 one").expectIndex(t, first)
	a.expect("GET pay/app?keys&stale", "", `200 ["pay/app/db/url"]`).expectIndex(t, first)
	a.expect("GET pay/app/none", "", "404").expectIndex(t, first)
	a.expect("GET pay/other", "", "403")
	a.expect("PUT pay/app/db/url", "x", "400 --channel")

	result := a.block("pay/app/db/url?raw", first)
	s.put("pay/app/db/url", "two")
	stable(s.StartRollout(t.Context(), "pay", "live", client.StartOptions{}))
	a.expect(fmt.Sprintf("GET pay/app/db/url?raw&wait=1500ms&index=%d", first), "", "200 one").expectIndex(t, first)
	second := stable(s.PromoteRollout(t.Context(), "pay", "live", client.RolloutOptions{}))
	result().expect(t, "200 two").expectIndex(t, second)

	result = a.block("pay/app/?recurse", second)
	third := stable(s.UndoRollout(t.Context(), "pay", "live", client.RolloutOptions{}))
	result().expect(t, fmt.Sprintf(`200 "b25l","CreateIndex":%d,"ModifyIndex":%d`, third, third)).expectIndex(t, third)

	a = s.startAdapter("--channel", "live", "--forward-tokens")
	result = a.block("pay/app/?recurse", third, "X-Consul-Token: "+adminToken)
	_, err := s.DeleteChannel(t.Context(), "pay", "live", client.ChannelWriteOptions{})
	must(t, err)
	result().expect(t, "503 no channel live")
}
