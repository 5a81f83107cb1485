package readerdoc

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
)

func newRenderer(t *testing.T) (*config.Store, *Renderer) {
	solo := harness.NewSolo()
	store, err := config.NewStore(solo.State, solo, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	renders := rendercache.New(store.Workspace(), semaphore.NewWeighted(1), 64<<20)
	renders.Schemas = store.SchemasOf
	return store, NewRenderer(renders, time.Minute)
}

func TestACandidateThatBreaksASchemaOnceMergedIsBroken(t *testing.T) {
	store, renderer := newRenderer(t)
	ctx := t.Context()
	must := func(_ config.Result, err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	put := func(key, value string) {
		must(store.Put(ctx, config.Put{Namespace: "pay", Key: key, MediaType: "application/json", Value: []byte(value)}))
	}
	settings := store.Current().Settings
	settings.FeatureLevel = config.FeatureLevel
	must(store.PutSettings(ctx, config.PutSettings{Settings: settings}))
	put("base/flag", `{"if":1}`)
	for name, overlay := range map[string]string{"good": `{"if":2}`, "bad": `{"split":1}`, "worse": `{"split":2}`} {
		put("prod/flag", overlay)
		must(store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: name}))
	}
	must(store.AttachSchema(ctx, config.AttachSchema{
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
		if got, err := renderer.Compare(ctx, store.Current(), &channel, request); got != want || err != nil {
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
			store, renderer := newRenderer(t)
			ctx := t.Context()
			must := func(_ config.Result, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			must(store.PutSettings(ctx, config.PutSettings{Settings: config.Settings{FeatureLevel: config.FeatureLevel}}))
			for key, value := range map[string]string{"base/app.yaml": "pool: 8", "prod/app.yaml": test.overlay} {
				must(store.Put(ctx, config.Put{Namespace: "pay", Key: key, MediaType: "application/yaml", Value: []byte(value)}))
			}
			schema := []byte(`{"properties":{"pool":{"type":"integer"}}}`)
			must(store.AttachSchema(ctx, config.AttachSchema{Namespace: "pay", Prefix: "base/", Document: schema}))
			must(store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: "bad"}))
			rules := &access.Document{Sensitive: test.sensitive}
			must(store.SetAccess(ctx, config.SetAccess{Namespace: "pay", Document: rules}))

			channel := &config.Channel{Rollout: config.Rollout{Release: config.ReleaseRef{Name: "bad"}}}
			layers := "base/" + rendercache.LayerSeparator + "prod/"
			request := &readertable.Request{Namespace: "pay", Layers: layers, Keys: "app.yaml"}
			got := renderer.RenderFailure(ctx, store.Current(), channel, request)
			for _, want := range test.want {
				if !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
					t.Errorf("got %q, want %s and no value", got, want)
				}
			}
		})
	}
}

// A framework may accept a pair that violates the schema, so only files of one name break a tree.
func TestCompareToleratesPairThatViolatesSchema(t *testing.T) {
	store, renderer := newRenderer(t)
	ctx := t.Context()
	must := func(_ config.Result, err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	put := func(key, value string) {
		must(store.Put(ctx, config.Put{Namespace: "pay", Key: key, MediaType: "application/json", Value: []byte(value)}))
	}
	must(store.PutSettings(ctx, config.PutSettings{Settings: config.Settings{FeatureLevel: config.FeatureLevel}}))
	put("base/app.json", `{"pool":1,"hosts":["a","b"]}`)
	put("base/log.json", `{"pool":1}`)
	for name, overlays := range map[string][2]string{
		"good": {`{"pool":2}`, `{}`}, "text": {`{"pool":"8"}`, `{}`}, "other-text": {`{"pool":"9"}`, `{}`},
		"short-list": {`{"hosts":["c"]}`, `{}`}, "null": {`{"pool":null}`, `{}`},
		"bad-namesake": {`{"pool":"8"}`, `{"pool":"x"}`},
	} {
		put("prod/app.prod.json", overlays[0])
		put("prod/log.json", overlays[1])
		must(store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: name}))
	}
	const schema = `{"required":["pool"],"properties":{"pool":{"type":"integer"},"hosts":{"minItems":2}}}`
	must(store.AttachSchema(ctx, config.AttachSchema{Namespace: "pay", Prefix: "base/", Document: []byte(schema)}))
	request := &readertable.Request{
		Namespace: "pay", Layers: "base/" + rendercache.LayerSeparator + "prod/", Format: "tree",
	}
	for names, want := range map[[2]string]rollout.Effect{
		{"good", "text"}:         rollout.Changed,
		{"text", "other-text"}:   rollout.Changed,
		{"good", "short-list"}:   rollout.Changed,
		{"good", "null"}:         rollout.Changed,
		{"good", "bad-namesake"}: rollout.Broken,
		{"text", "bad-namesake"}: rollout.Broken,
	} {
		var channel config.Channel
		channel.Stable.Name, channel.Rollout.Release.Name = names[0], names[1]
		if got, err := renderer.Compare(ctx, store.Current(), &channel, request); got != want || err != nil {
			t.Errorf("from %s to %s: got %v, %v; want %v", names[0], names[1], got, err, want)
		}
	}
}
