package gate

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestACandidateThatBreaksASchemaOnceMergedIsBroken(t *testing.T) {
	g, ctx := newGate(t), t.Context()
	must := func(_ config.Result, err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	put := func(key, value string) {
		must(g.store.Put(ctx, config.Put{Namespace: "pay", Key: key, MediaType: "application/json", Value: []byte(value)}))
	}
	settings := g.store.Current().Settings
	settings.FeatureLevel = config.FeatureLevel
	must(g.store.PutSettings(ctx, config.PutSettings{Settings: settings}))
	put("base/flag", `{"if":1}`)
	for name, overlay := range map[string]string{"good": `{"if":2}`, "bad": `{"split":1}`, "worse": `{"split":2}`} {
		put("prod/flag", overlay)
		must(g.store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: name}))
	}
	must(g.store.AttachSchema(ctx, config.AttachSchema{
		Namespace: "pay", Prefix: "base/", Document: []byte(`{"maxProperties":1}`),
	}))
	request := &readertable.Request{
		Namespace: "pay", Layers: "base/" + rendercache.LayerSeparator + "prod/", Format: "json",
	}
	for names, want := range map[[2]string]rollout.Effect{
		{"good", "bad"}:  rollout.Broken,
		{"bad", "good"}:  rollout.Changed,
		{"bad", "worse"}: rollout.Changed,
	} {
		var channel config.Channel
		channel.Stable.Name, channel.Rollout.Release.Name = names[0], names[1]
		if got, err := g.Compare(ctx, g.store.Current(), &channel, request); got != want || err != nil {
			t.Errorf("from %s to %s: got %v, %v; want %v", names[0], names[1], got, err, want)
		}
	}
}

func TestRenderFailureNamesKeyAndField(t *testing.T) {
	for name, test := range map[string]struct {
		overlay   string
		sensitive []string
		want      []string
	}{
		"schema":          {"pool: hunter2", nil, []string{"app.yaml", `"/pool"`}},
		"syntax":          {"pool: 1\npassword: [hunter2", nil, []string{`"prod/app.yaml"`, "line"}},
		"unknown alias":   {"password: *hunter2", nil, []string{`"prod/app.yaml"`}},
		"repeated field":  {"pool: hunter2\npool: hunter2", nil, []string{`"prod/app.yaml"`, `"pool"`}},
		"sensitive field": {"hunter2: 1\nhunter2: 2", []string{"prod/"}, []string{`"prod/app.yaml"`, "line 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			g, ctx := newGate(t), t.Context()
			must := func(_ config.Result, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			must(g.store.PutSettings(ctx, config.PutSettings{Settings: config.Settings{FeatureLevel: config.FeatureLevel}}))
			for key, value := range map[string]string{"base/app.yaml": "pool: 8", "prod/app.yaml": test.overlay} {
				must(g.store.Put(ctx, config.Put{Namespace: "pay", Key: key, MediaType: "application/yaml", Value: []byte(value)}))
			}
			schema := []byte(`{"properties":{"pool":{"type":"integer"}}}`)
			must(g.store.AttachSchema(ctx, config.AttachSchema{Namespace: "pay", Prefix: "base/", Document: schema}))
			must(g.store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: "bad"}))
			rules := &access.Document{Sensitive: test.sensitive}
			must(g.store.SetAccess(ctx, config.SetAccess{Namespace: "pay", Document: rules}))

			channel := &config.Channel{Rollout: config.Rollout{Release: config.ReleaseRef{Name: "bad"}}}
			layers := "base/" + rendercache.LayerSeparator + "prod/"
			request := &readertable.Request{Namespace: "pay", Layers: layers, Keys: "app.yaml"}
			got := g.RenderFailure(ctx, g.store.Current(), channel, request)
			for _, want := range test.want {
				if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
					t.Errorf("got %q, want %s and no value", got, want)
				}
			}
		})
	}
}
