package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatusWarnsOfFullQuota(t *testing.T) {
	g := newPreviewStore(t)
	if got := g.want("status", "", 0, "Leader"); got.err != "" {
		t.Errorf("a roomy store: got the warning %q, want none", got.err)
	}
	g.want("settings set pay --quota 1KiB", "", 0, "")
	g.want("status", "", 0, "warning: namespace pay has used all of its quota; keys and channels take")
	g.want("status -o json", "", 0, `"limits":[{"name":"namespace_quota","namespace":"pay"`)
}

func TestDryRunWarnsOfQuota(t *testing.T) {
	g := newPreviewStore(t)
	dryRunWarnings := func(flags string) string {
		return g.want("rollout start pay prod --dry-run"+flags, "", 0, "").err
	}
	g.want("release create pay v1", "", 0, "")
	g.putYAML("prod", "large: "+strings.Repeat("x", 100_000))
	if got := dryRunWarnings(""); strings.Contains(got, "quota") {
		t.Errorf("a roomy store: got %q, want no word of the quota", got)
	}

	// The quota is far from nearly full, but has no room for the release.
	g.want("settings set pay --quota 180KiB", "", 0, "")
	if got := dryRunWarnings(""); !strings.Contains(got, "the quota of namespace pay has") {
		t.Errorf("got %q, want a warning of the quota", got)
	}
	g.want("rollout start pay prod --now", "", 1, "quota exceeded")
	if got := dryRunWarnings(" --release v1 --force"); strings.Contains(got, "quota") {
		t.Errorf("an existing release: got %q, want no word of the quota", got)
	}

	// A small change beside the large value fits.
	g.want("settings set pay --quota 280KiB", "", 0, "")
	g.want("rollout start pay prod --now", "", 0, "")
	g.putYAML("base", "log: debug")
	if got := dryRunWarnings(""); strings.Contains(got, "quota") {
		t.Errorf("a shared value: got %q, want no word of the quota", got)
	}
	g.want("rollout start pay prod --now", "", 0, "")

	// An equal value of another revision isn't shared.
	g.putYAML("prod", "small: 1")
	g.putYAML("prod", "large: "+strings.Repeat("x", 100_000))
	g.putYAML("base", "log: warn")
	if got := dryRunWarnings(""); !strings.Contains(got, "the release needs") {
		t.Errorf("a rewritten value: got %q, want a warning of the quota", got)
	}
}

func TestReleasePrune(t *testing.T) {
	g := newPreviewStore(t)
	g.want("release prune pay", "", 0, "no releases of deleted channels")
	g.want("release prune pya", "", 0, `namespace "pya" has no keys`)
	g.want("release create pay v1", "", 0, "")
	g.want("channel delete pay staging", "y\n", 0, "")
	g.want("release prune pay --prefix base/ --yes", "", 0, "no releases of deleted channels")
	g.want("release prune pay --dry-run", "", 0, "staging-r")
	g.want("release prune pay", "n\n", 1, "staging-r")
	g.want("release prune pay", "y\n", 0, "deleted 1 of 1 releases")
	got := g.want("release list pay", "", 0, "prod-r").out
	if strings.Contains(got, "staging-r") || !strings.Contains(got, "v1") {
		t.Errorf("got the releases\n%swant v1, and none of staging", got)
	}
}

func TestAgentWarnsOfGeneratedRelease(t *testing.T) {
	g := newPreviewStore(t)
	for name, want := range map[string]bool{"live-r7": true, "v7": false} {
		g.want("release create pay "+name, "", 0, "")
		got := g.want("agent pay --prefix prod/ --once --to out.json --release "+name, "", 0, "").err
		if strings.Contains(got, "looks generated") != want {
			t.Errorf("--release %s: got the log %q, want a warning: %t", name, got, want)
		}
	}
}

func TestPreviewComparesStagingAmongManyPreviews(t *testing.T) {
	g := newPreviewStore(t)
	for i := range 11 {
		g.want(fmt.Sprintf("channel set pay pr-%d --layer base/ --layer pr-%[1]d/", i), "", 0, "")
		g.want(fmt.Sprint("rollout start pay --force pr-", i), "", 0, "")
	}
	g.putYAML("base", "log: debug")
	g.want("rollout start pay prod --dry-run", "", 0, "shared with channel staging")
}
