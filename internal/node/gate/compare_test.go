package gate

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/node/readertable"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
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
	must(g.store.AttachSchema(ctx, config.AttachSchema{Namespace: "pay", Prefix: "base/", Document: []byte(`{"maxProperties":1}`)}))
	request := &readertable.Request{Namespace: "pay", Layers: "base/" + rendercache.LayerSeparator + "prod/", Format: "json"}
	for names, want := range map[[2]string]rollout.Effect{{"good", "bad"}: rollout.Broken, {"bad", "good"}: rollout.Changed, {"bad", "worse"}: rollout.Changed} {
		var channel config.Channel
		channel.Stable.Name, channel.Rollout.Release.Name = names[0], names[1]
		if got, err := g.Compare(ctx, g.store.Current(), &channel, request); got != want || err != nil {
			t.Errorf("from %s to %s: got %v, %v; want %v", names[0], names[1], got, err, want)
		}
	}
}
