package httpapi_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func layerWarningsOf(t *testing.T, got reply) []string {
	t.Helper()
	var channel struct{ LayerWarnings []string }
	if err := json.Unmarshal([]byte(got.body), &channel); err != nil {
		t.Fatal(err)
	}
	return channel.LayerWarnings
}

func TestPutChannelWarnsOfLayers(t *testing.T) {
	e := newEnvironments(t)
	e.set("shared/base/k", "1")
	e.set("gone/k", "1")
	e.ok("admin", deleteOf("/v1/kv/pay/gone/k"))
	for layers, want := range map[string]string{
		`["base/","prod/"]`:           "",
		`["base/"]`:                   "",
		`["shared/base/","base/"]`:    "",
		`["shared/","base/","prod/"]`: "",
		`[]`:                          "",
		`["base/","pro/"]`:            `layer "pro/" has no keys; check its spelling before the first rollout`,
		`["base/","gone/"]`:           `layer "gone/" has no keys`,
		`["bäse/","prod/"]`:           `layer "b\u00e4se/" has no keys`,
		`["prod/","shared/"]`:         `layer "shared/" is last`,
		`["prod/","base/"]`:           `layer "base/" is last, so it overrides "prod/"`,
		`["staging/","shared/base/"]`: `layer "shared/base/" is last, so it overrides "staging/"`,
	} {
		written := e.ok("admin", jsonPut("/v1/channels/pay/new", `{"layers":`+layers+`}`))
		got := written.header.Values("Conclave-Warning")
		if len(got) != min(len(want), 1) || !strings.HasPrefix(strings.Join(got, ""), want) {
			t.Errorf("PUT of the layers %s: got the warnings %q, want %q", layers, got, want)
		}
		read := e.ok("admin", getOf("/v1/channels/pay/new"))
		for _, response := range []reply{written, read} {
			if inBody := layerWarningsOf(t, response); !slices.Equal(inBody, got) {
				t.Errorf("layerWarnings of %s = %q, want %q", layers, inBody, got)
			}
		}
		// "channel set" reads the channel first, and must not print the warning that it is about to correct.
		read.wantHeader(t, map[string]string{"Conclave-Warning": ""})
	}
}

func TestGetChannelWarnsOfLayerEmptiedAfterRollout(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", deleteOf("/v1/kv/pay/prod/k"))
	got := layerWarningsOf(t, e.ok("admin", getOf(prodChannel)))
	if want := `layer "prod/" has no keys; write its keys`; len(got) != 1 || !strings.HasPrefix(got[0], want) {
		t.Errorf("layerWarnings = %q, want %q", got, want)
	}
}
