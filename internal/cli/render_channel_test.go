package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRenderWithOnlyChannel(t *testing.T) {
	g := newLayeredStore(t)
	if got := g.want("render pay --channel prod --format env", "", 0, "HOST='db.prod'\nPOOL='8'\n"); got.err != "" {
		t.Errorf("render --channel prod: got the warnings %q, want none", got.err)
	}
	g.want("render pay --channel prod --explain", "", 0, "app/prod/host")
	g.want("render pay --channel prod --prefix app/base/", "", 0, "name only the channel")

	schema := filepath.Join(t.TempDir(), "schema.json")
	if err := os.WriteFile(schema, []byte(`{"required": ["host", "pool"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	g.want("render pay --channel prod --format env --schema "+schema, "", 0, "HOST='db.prod'\nPOOL='8'\n")
}

func TestRenderOfChannelWarnsOnlyOfLikelyMistakes(t *testing.T) {
	g := newPreviewStore(t)
	for _, key := range []string{"base/log.yaml", "prod/only.yaml", "base/db.yaml", "prod/db.yml"} {
		g.want("put pay "+key+" -", "a: 1", 0, "")
	}
	g.want("rollout start pay prod --now --force", "", 0, "")
	g.want("release create pay v1", "", 0, "")
	g.wantSilence("render pay --channel prod --key log.yaml", "")
	g.wantSilence("render pay --channel prod --key only.yaml", "")
	g.wantSilence("render pay --channel prod --prefix base/ --overlay prod/ --key log.yaml", "")
	g.wantSilence("render pay --release v1 --prefix base --overlay prod --key log.yaml --explain", "")

	g.want("render pay --channel prod --key db.yaml", "", 0, `overlay "prod/" has none of the requested files`)
	g.want("render pay --release v1 --prefix base/ --overlay pro --key log.yaml", "", exitNotFound, `overlay "pro"`)
	g.want("render pay --channel prod --key log.yaml --key ap.yaml", "", exitNotFound, `key "ap.yaml" is in no layer`)
	g.wantSilence("render pay --channel prod --key log.yaml --key ap.yaml --optional ap.yaml", "")
}

func TestRenderOfChannelWarnsOfMisnamedOverlay(t *testing.T) {
	g := newPreviewStore(t)
	g.want("put pay base/log.yaml -", "a: 1", 0, "")
	for _, name := range []string{"Log.yaml", "lo.yaml", "my-log.yaml", "config/log.yaml"} {
		g.want("put pay prod/"+name+" -", "a: 2", 0, "")
		g.want("rollout start pay prod --now --force", "", 0, "")
		g.want("render pay --channel prod --key log.yaml", "", 0, "check its spelling")
		g.want("delete pay prod/"+name, "", 0, "")
	}
	// A similar name that the base has too is another file.
	g.want("put pay base/login.yaml -", "a: 1", 0, "")
	g.want("put pay prod/login.yaml -", "a: 2", 0, "")
	g.want("rollout start pay prod --now", "", 0, "")
	g.wantSilence("render pay --channel prod --key log.yaml", "")
}
