package cli

import (
	"strings"
	"testing"
)

const namedResources = `
{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: kafka, namespace: platform},
  spec: {prefix: kafka/, data: {prod/kafka.yaml: "a: 1"}}}
---
{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: brokers, namespace: platform},
  spec: {prefix: kafka/, layers: [kafka/prod/]}}
---
{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: app}, spec: {prefix: app/, waitFor: prod,
  imports: [{namespace: platform, channel: brokers, keys: [kafka.yaml], prefix: base/}],
  data: {base/app.yaml: "a: 1", staging/app.yaml: "a: 2", prod/other.yaml: "b: 1"}}}
---
{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: staging},
  spec: {prefix: app/, layers: [app/base/, app/staging/]}}
---
{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: prod},
  spec: {prefix: app/, layers: [app/base/, app/prod/], after: staging}}
---
{apiVersion: conclave.dev/v1, kind: ConfigExport, metadata: {name: web},
  spec: {source: {channel: prod, keys: [kafka.yaml, app.yaml]}}}
---
{apiVersion: conclave.dev/v1, kind: ConfigExport, metadata: {name: live},
  spec: {source: {prefix: app/base/, overlays: [app/prod/], keys: [app.yaml]}}}
`

func TestCheckFindsUnmatchedNames(t *testing.T) {
	g := &apiFixture{t: t}
	for _, c := range []struct{ old, edited, problem string }{
		{"waitFor: prod", "waitFor: prd", "ConfigSet app: spec.waitFor names the channel prd, which isn't in the input; did you mean prod?"},
		{"after: staging", "after: stagin", "ConfigChannel prod: spec.after names the channel stagin"},
		{"channel: prod", "channel: prdo", "ConfigExport web: spec.source.channel names the channel prdo"},
		{"channel: brokers", "channel: borkers", "spec.imports[0] names the channel borkers"},
		{"keys: [kafka.yaml],", "keys: [kafka.yml],", `spec.imports[0] names the file "kafka.yml"`},
		{"prefix: base/", "prefix: bsae/", `spec.imports[0] writes to "app/bsae/"`},
		{"[kafka.yaml, app.yaml]", "[kafka.yaml, app.yml]", `ConfigExport web: spec.source.keys names the file "app.yml"`},
		{"overlays: [app/prod/]", "overlays: [app/prd/]", `ConfigExport live: spec.source names the folder "app/prd/"`},
		{"{prefix: app/, layers: [app/base/, app/prod/]", "{prefix: other/", "which doesn't roll out prefix"},
		{"app/staging/]", "app/stage/]", `ConfigChannel staging: spec.layers names the folder "app/stage/"`},

		// Other manifests may have these.
		{"", "", ""},
		{"app/staging/]", "app/staging/, shared/]", ""},
		{"waitFor: prod", "waitFor: prod-eu", ""},
		{"channel: prod", "channel: manual", ""},
		{"overlays: [app/prod/], keys: [app.yaml]", "overlays: [shared/], keys: [app.yaml, more.yaml]", ""},
		{"[app/prod/], keys: [app.yaml]", "[app/later/], keys: [app.yaml, b.yaml], optional: [app/later/, b.yaml]", ""},
	} {
		status := exitUsage
		if c.problem == "" {
			status = exitOK
		}
		g.want("check shop - --syntax-only", strings.Replace(namedResources, c.old, c.edited, 1), status, c.problem)
	}
}

func TestCheckAcceptsSimilarChannelOfStore(t *testing.T) {
	g := newAPIFixture(t)
	const input = `
{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: cart}, spec: {prefix: cart/, data: {a: b}}}
---
{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: cart}, spec: {prefix: cart/}}
---
{apiVersion: conclave.dev/v1, kind: ConfigExport, metadata: {name: web}, spec: {source: {channel: card}}}
`
	g.want("check shop -", input, exitUsage, "did you mean cart?")
	g.want("channel set shop card --prefix card/", "", exitOK, "")
	g.want("check shop -", input, exitOK, "")
}
