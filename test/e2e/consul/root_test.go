//go:build linux

package consul

import (
	"fmt"
	"testing"
)

func TestRootServesOneNamespace(t *testing.T) {
	s := startStore(t, 1)
	plain, a, folder := s.startAdapter(), s.startAdapter("--root", "pay"), s.startAdapter("--root", "/pay/Shop.Api/")
	for _, line := range []string{
		"GET ?recurse", "GET Shop.Api/Production?recurse", "PUT Shop.Api/Production",
		"GET shop.api/production", "PUT shop.api/production", "PUT key",
	} {
		plain.expect(line, "", "400 --root NAMESPACE")
	}
	plain.expect("PUT Shop.Api/Production", "", "400 give the client a prefix")

	s.put("shop/key", "1")
	result := a.block("?recurse", a.expect("GET ?recurse", "", "404").index)
	a.expect("PUT Shop.Api/Production", "{}", "200 true")
	result().expect(t, `200 "Key":"Shop.Api/Production"`)
	a.expect("PUT pay", "1", "200 true")
	a.expect("GET pay?raw", "", "200 1")
	a.expect("GET ?keys&separator=/", "", `200 ["Shop.Api/","pay"]`)
	a.expect("PUT ", "1", "400 is a folder")
	plain.expect("GET pay?keys", "", `200 ["pay/Shop.Api/Production","pay/pay"]`)
	folder.expect("GET ?keys", "", `200 ["Production"]`)
	folder.expect("GET ../pay", "", "400 segment")

	s.cli("release", "create", "pay", "v1")
	folder.expect("DELETE ?recurse", "", "200 true")
	plain.expect("GET pay?keys", "", `200 ["pay/pay"]`)
	released := s.startAdapter("--root", "pay.v1")
	released.expect("GET Shop.Api/Production", "", `200 "Key":"Shop.Api/Production"`)
	released.expect("PUT key", "1", "400 --root names a release")
}

func TestAnEqualValueTakesNoRevision(t *testing.T) {
	s := startStore(t, 1, "--initial-access-mode", "enforced")
	reader := "X-Consul-Token: " + s.cli("access", "token", "create", "reader")
	s.setRules(`{"who": ["token:reader"], "may": ["read"], "keys": [""]}`)
	a, admin := s.startAdapter("--forward-tokens"), "X-Consul-Token: "+adminToken
	index := s.put("pay/db/url", "one")
	for query, want := range map[string]string{
		"":                          "200 true",
		fmt.Sprint("cas=", index):   "200 true",
		"cas=0":                     "200 false",
		fmt.Sprint("cas=", index-1): "200 false",
	} {
		a.expect("PUT pay/db/url?"+query, "one", want, admin)
	}
	a.expect("PUT pay/db/url", "one", "403 Permission denied", reader)
	a.expect("GET pay?recurse", "", "200", admin).expectIndex(t, index)
}
