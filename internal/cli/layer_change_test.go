package cli

import (
	"strings"
	"testing"
)

const (
	renderShortForm = "render pay --channel prod --key app.yaml"
	withAppToken    = " --client-token-file app"
	lostHost        = "- /db/host: \"db.prod\"\n+ /db/host: \"localhost\"\n"
	refusedWarning  = "doesn't record the layers of channel prod"
)

// layerChanges are flags of "channel set" that give prod the host of base/.
var layerChanges = map[string]string{
	" --layer base/":               "base/",
	" --layer prod/ --layer base/": "prod/ + base/",
}

// letAppUse enforces access rules, under which the token app may read and write only the given JSON list of keys.
func (g *apiFixture) letAppUse(keys string) {
	g.t.Helper()
	rule := `{"who":["token:app"],"may":["read","write"],"keys":` + keys + `}`
	g.want("access set pay -", `{"mode":"enforced","rules":[`+rule+`]}`, 0, "")
}

// releaseOfEU returns a release of the channel eu, which has prod's layers and one more.
func (g *apiFixture) releaseOfEU() string {
	g.t.Helper()
	g.putYAML("eu", "db: {host: db.eu}")
	g.want("channel set pay eu --layer base/ --layer prod/ --layer eu/", "", 0, "")
	return strings.Fields(g.want("rollout start pay eu", "", 0, "").out)[0]
}

func TestDiffMergesOnlyTheChannelsOwnLayers(t *testing.T) {
	g := newPreviewStore(t)
	g.want("rollout start pay prod --now --force --release "+g.releaseOfEU(), "", 0, "")
	g.want("diff pay --from-channel prod --to-channel eu", "", 0, "- /db/host: \"db.prod\"\n+ /db/host: \"db.eu\"")

	g.want("release create pay whole", "", 0, "")
	g.want("rollout start pay staging --now --force --release whole", "", 0, "")
	g.letAppUse(`["base/","staging/"]`)
	g.want("diff pay --from-channel staging --to-layer base/"+withAppToken, "", 0, "db.staging")
}

func TestApproverSeesAChangeOfLayers(t *testing.T) {
	for flags, layers := range layerChanges {
		g := newPreviewStore(t)
		g.letAppUse(`["base/","prod/"]`)
		g.want("channel set pay prod --approvers token:app --admin"+flags, "", 0, "")
		g.want("rollout start pay prod --no-wait --admin --force", "", 0, "")
		g.want("rollout approve pay prod"+withAppToken, "n\n", exitFailure,
			"The layers change from base/ + prod/ to "+layers+".\nmodified app.yaml\n"+lostHost)
	}
}

func TestChangeOfLayersIsShownAndCanBeRestored(t *testing.T) {
	for flags, layers := range layerChanges {
		for _, end := range [][2]string{{"--no-wait", "withdraw"}, {"--now", "undo"}} {
			g := newPreviewStore(t)
			g.want("channel set pay prod"+flags, "", 0, "the next rollout gives them "+layers+";")
			g.want("channel list pay", "", 0, "NOT ROLLED OUT: the list of layers")
			g.want("channel get pay prod", "", 0, "not rolled out  the list of layers")
			g.want("rollout start pay prod --force "+end[0], "", 0, "The layers change")

			advice := g.want("rollout "+end[1]+" pay prod", "", 0, "to restore the layers").err
			if strings.Contains(advice, "same values") {
				t.Errorf("%s after%s: got %q, want no claim of the same values", end[1], flags, advice)
			}
			_, restore, _ := strings.Cut(advice, "or run: conclave ")
			restore, _, _ = strings.Cut(restore, "\n")
			g.want(restore, "", 0, "")
			if got := g.want("channel list pay", "", 0, "").out; strings.Contains(got, "NOT ROLLED OUT") {
				t.Errorf("channel list after %s: got %s, want nothing pending", restore, got)
			}
			g.want("rollout start pay prod --now", "", 0, "")
			g.want(renderShortForm, "", 0, "db.prod")
		}
	}
}

func TestReleaseThatBreaksTheShortFormIsRefused(t *testing.T) {
	g := newPreviewStore(t)
	g.want("release create pay whole", "", 0, "")
	for _, release := range []string{"whole", g.releaseOfEU()} {
		for _, flag := range []string{"--dry-run", "--now"} {
			g.want("rollout start pay prod "+flag+" --release "+release, "", exitUsage, "name only the channel")
		}
		g.want(renderShortForm, "", 0, "db.prod")
	}
	g.want("rollout start pay prod --now --release whole --force", "", 0, "name only the channel")
	g.want("rollout start pay prod --now", "", 0, "")
	g.want("rollout undo pay prod", "", 0, refusedWarning)

	// Another channel's release works only while both have the same layers.
	g.want("channel set pay twin --layer base/ --layer prod/", "", 0, "")
	twin := strings.Fields(g.want("rollout start pay twin", "", 0, "").out)[0]
	got := g.want("rollout start pay prod --now --release "+twin, "", 0, "").err
	if strings.Contains(got, refusedWarning) {
		t.Errorf("rollout start --release %s: got %s, want no warning of its layers", twin, got)
	}
	g.want("channel set pay prod --layer prod/", "", 0, refusedWarning)
	g.want("channel set pay prod --layer base/ --layer prod/", "", exitFailure, `it covers only ["prod/"]`)
}

func TestPreviewSaysThatADroppedLayerIsHidden(t *testing.T) {
	g := newPreviewStore(t)
	g.want("channel set pay prod --layer base/", "", 0, "")
	g.letAppUse(`["base/"]`)
	for _, flag := range []string{"--dry-run", "--no-wait"} {
		got := g.want("rollout start pay prod "+flag+withAppToken, "", 0, "are incomplete").err
		if strings.Contains(got, "no merged field changes") || strings.Contains(got, "prod/") {
			t.Errorf("rollout start %s: got %s, want neither a claim of no changes nor the hidden layer", flag, got)
		}
	}
}
