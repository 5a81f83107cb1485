package cli

import (
	"fmt"
	"strings"
	"testing"
)

// newLayeredStore has the channels staging and prod, which share app/base/.
func newLayeredStore(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	g.want("put pay app/base/pool --value 8", "", 0, "")
	for _, name := range []string{"staging", "prod"} {
		g.want("put pay app/"+name+"/host --value db."+name, "", 0, "")
		g.want("channel set pay "+name+" --layer app/base/ --layer app/"+name+"/", "", 0, "")
		g.want("rollout start pay "+name, "", 0, "")
	}
	return g
}

func TestChannelSetLayers(t *testing.T) {
	g := newLayeredStore(t)
	g.want("channel set pay prod --bake 1s", "", 0, "")
	g.want("channel get pay prod", "", 0, "prefix          app/\nlayers          app/base/ + app/prod/\n")
	g.want("release list pay", "", 0, "app/base/ + app/staging/")
	g.want("channel set pay eu --layer app/eu/ --layer app/prod/", "", 0, "channel prod also has the last layer app/prod/")
	g.want("channel set pay eu --layer=", "", 0, "")
	g.want("channel get pay eu", "", 0, "prefix          app/\nsteps")

	g.want("channel set pay new --layer web/prod/ --layer web/preview/", "", 0, "")
	g.want("channel get pay new", "", 0, "prefix          web/\n")

	g.want("put pay app/prod/host --value bad", "", 0, "channel prod")
	g.want("rollout start pay prod --no-wait", "", 0, "")
	g.want("channel delete pay prod", "", 0, "--layer app/base/ --layer app/prod/ && ")
}

func TestWithdrawAdvisesRollbackPerLayer(t *testing.T) {
	g := newLayeredStore(t)
	g.want("put pay app/staging/host --value work", "", 0, "")
	for _, keys := range [][]string{{"prod/host"}, {"prod/host", "base/pool"}} {
		for _, key := range keys {
			g.want("put pay app/"+key+" --value bad"+fmt.Sprint(len(keys)), "", 0, "")
		}
		g.want("rollout start pay prod --no-wait", "", 0, "")
		advice := g.want("rollout withdraw pay prod", "", 0, "rollback on its layer").err
		if got := strings.Count(advice, "conclave rollback"); got != len(keys) {
			t.Errorf("got %d rollbacks, want one for each of %q", got, keys)
		}
		if got, want := strings.Contains(advice, "shared with channel staging"), len(keys) > 1; got != want {
			t.Errorf("warning of a shared layer after %q: got %v, want %v", keys, got, want)
		}
		for line := range strings.Lines(advice) {
			if pasted, ok := strings.CutPrefix(line, "  conclave "); ok {
				g.want(strings.TrimSpace(pasted)+" --yes", "", 0, "")
			}
		}
		g.want("get pay app/prod/host", "", 0, "db.prod")
		g.want("get pay app/base/pool", "", 0, "8")
		g.want("get pay app/staging/host", "", 0, "work")
	}
}

func TestRolloutWithPermissionsOnLayers(t *testing.T) {
	g := newLayeredStore(t)
	g.want("access set pay -", `{"mode":"enforced","rules":[
		{"who":["token:app"],"may":["read"],"keys":["app/base/"]},
		{"who":["token:app"],"may":["read","write"],"keys":["app/staging/"]}]}`, 0, "")
	const asDeveloper = " --client-token-file app"
	for _, step := range []struct{ line, says string }{
		{"put pay app/staging/host --value new", "rollout start pay staging"},
		{"rollout start pay staging --no-wait", "started"},
		{"rollout withdraw pay staging", "--prefix app/staging/ --to-release"},
		{"rollout start pay staging --now --force", "completed"},
		{"rollout undo pay staging", "undone"},
		{"channel list", "staging"},
		{"release list pay", "staging-r"},
	} {
		got := g.want(step.line+asDeveloper, "", 0, step.says)
		if output := got.out + got.err; strings.Contains(output, "prod") || strings.Contains(output, "lacks") {
			t.Errorf("%s: got %q, want neither prod nor a refusal", step.line, output)
		}
	}
	g.want("rollout start pay prod --now"+asDeveloper, "", 7, "forbidden")
	for _, name := range []string{"prod", "missing"} {
		g.want("rollout start pay "+name+asDeveloper, "", 7, "write on the last")
	}
	g.want("channel set pay staging --bake 3s"+asDeveloper, "", 7, "layers don't allow changing the channel")
}

func TestChannelListAllNamespaces(t *testing.T) {
	g := newLayeredStore(t)
	g.want("channel set shop live", "", 0, "")
	table := strings.Join(strings.Fields(g.want("channel list", "", 0, "").out), " ")
	for _, want := range []string{"NAMESPACE NAME", "pay prod app/base/ + app/prod/", "shop live ''"} {
		if !strings.Contains(table, want) {
			t.Errorf("got %q, want it to contain %q", table, want)
		}
	}
	g.want("channel list --output json", "", 0, `"namespace":"shop"`)
	g.want("access set pay -", `{"mode":"enforced","rules":[{"who":["token:app"],"may":["read"],"keys":["x/"]}]}`, 0, "")
	if got := g.want("channel list --client-token-file app", "", 0, "shop"); strings.Contains(got.out, "pay") {
		t.Errorf("without a permission on pay's channels: got %q, want only shop", got.out)
	}
	g.want("readers list --client-token-file app", "", 0, "list each with --prefix: pay")
}

func TestPurgeFindsOldValueInLayeredRelease(t *testing.T) {
	g := newLayeredStore(t)
	g.want("put pay app/prod/host --value new", "", 0, "")
	g.want("purge pay --key app/prod/host --yes", "", 1, `"app/prod/host": prod-r`)
}

func TestRenderOutsideLayersNamesRemedy(t *testing.T) {
	g := newLayeredStore(t)
	g.want("render pay --channel prod --key host --prefix app/", "", exitNotFound, "name only the channel")
	g.want("render pay --channel prod --key host", "", 0, "db.prod")
}

func TestRemovingAllLayersNamesRemedies(t *testing.T) {
	g := newLayeredStore(t)
	for _, remedy := range []string{"restore spec.layers", "release create"} {
		g.want("channel set pay prod --layer=", "", exitFailure, remedy)
	}
	g.want("release create pay whole --prefix app/", "", 0, "")
	g.want("rollout start pay prod --release whole --now --force", "", 0, "")
	g.want("channel set pay prod --layer=", "", 0, "")
}
