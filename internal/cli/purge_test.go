package cli

import (
	"os"
	"strings"
	"testing"
)

func TestPurgeSuggestsOneRolloutWithTheChannelsChecks(t *testing.T) {
	g := newAPIFixture(t)
	for _, line := range []string{
		"put pay db --value hunter2",
		"channel set pay live",
		"rollout start pay live",
		"channel set pay live --check errors,latency",
		"put pay other --value 1",
		"rollout start pay live --no-wait",
		"put pay db --value rotated",
	} {
		g.want(line, "", 0, "")
	}
	const suggested = "rollout start pay live --admin --check errors= --check latency="
	got := g.want("purge pay --admin --key db --yes", "", 1, suggested+"\n")
	if strings.Count(got.err, "rollout start") != 1 || strings.Count(got.err, "release delete") != 2 {
		t.Errorf("want one rollout and two deletions, got:\n%s", got.err)
	}
	g.want(suggested, "", exitUsage, "use NAME=COMMAND")
}

func TestPurgeStatusCoversOnlyItsNamespace(t *testing.T) {
	g := newAPIFixture(t)
	for _, line := range []string{
		"put pay db --value hunter2", "put shop db --value hunter2", "put pay db --value rotated",
	} {
		g.want(line, "", 0, "")
	}
	g.want("purge pya --admin --yes", "", 1, "nothing was purged: namespace pya has no keys and no history")
	g.want("purge pay --admin --yes", "", 0, "rewritten")
	g.want("purge shop --admin --status", "", 1, "never purged")
	g.want("purge pay --admin --status", "", 0, "the history of pay starts at revision 4")
	g.want("log pay --from 1", "", 0, "history no longer has the changes of pay up to revision 4")
	g.want("log", "", 0, "of some namespaces up to revision 4")
}

func TestAPurgeNamesWhatWouldKeepTheLeakedValue(t *testing.T) {
	g := newAPIFixture(t)
	g.want("purge pay --admin --status", "", 1, "never purged")
	g.want("put pay db --value hunter2", "", 0, "")
	g.want("put pay dba --value 1", "", 0, "")
	g.want("release create pay v1", "", 0, "")
	g.want("channel set pay live", "", 0, "")
	g.want("rollout start pay live --release v1", "", 0, "")
	g.want("put pay db --value rotated", "", 0, "")
	g.want("purge pay --admin", "n\n", 1, "these releases keep past values until you delete them and purge again: v1")
	g.want("purge pay --admin --key db --yes", "", 1, "Channel live serves v1. Roll out the new value first: conclave rollout start pay live")
	g.want("purge pay --admin --key db --yes", "", 1, "rollout start pay live --admin\nAdd --now if")
	g.want("purge pay --admin --key db --yes", "", 1, "release delete pay v1 --admin")
	g.want("purge pay --admin --key bd --yes", "", 1, `nothing was purged: pay has no key "bd"`)
	g.want("purge pya --admin", "n\n", 1, "pya has no keys and no history")
	g.want("get pay db --revision 4", "", 0, "hunter2")

	g.want("release create pay v2", "", 0, "")
	g.want("rollout start pay live --release v2 --now", "", 0, "")
	g.want("put pay dba --value 2", "", 0, "")
	g.want("purge pay --admin --key db --yes", "", 1, "conclave release delete pay v1")
	g.want("release delete pay v1", "", 0, "")
	g.want("purge pay --admin --key bd", "y\n", 1, "check the spelling, or add --force")
	g.want("purge pay --yes --client-token-file app", "", 7, "lacks access")
	g.want("purge pay --admin --key db", "y\n", 0, "rewritten")
	g.want("get pay db --revision 4", "", 1, "pruned")
	g.want("get pay db", "", 0, "rotated")
	g.want("purge other --admin --status", "", 1, "never purged")
	g.want("usage", "", 0, "FLOOR")
	g.want("usage pay", "", 0, "floor")
	g.eventually("the audit line", func() bool {
		lines, _ := os.ReadFile("audit")
		return strings.Contains(string(lines), `"method":"purge","outcome":"ok"`)
	})
}

func TestAPurgesStatusFailsAfterALaterRemoval(t *testing.T) {
	g := newAPIFixture(t)
	g.save("schema", "{}")
	for _, line := range []string{"put pay db --value hunter2",
		"release create pay v1", "put pay db --value rotated",
		"schema set pay app/ schema", "channel set pay live", "put shop db --value 1"} {
		g.want(line, "", 0, "")
	}
	g.want("purge pay --admin --yes", "", 0, "until you delete them and purge again: v1")
	for _, harmless := range []string{
		"put pay other --value 1", "release create pay v2", "release create shop v1", "release delete shop v1",
	} {
		g.want(harmless, "", 0, "")
		g.want("purge pay --admin --status", "", 0, "until you delete them and purge again: v1")
	}
	for _, removal := range []string{"release delete pay v1", "schema delete pay app/", "channel delete pay live"} {
		g.want(removal, "", 0, "")
		g.want("purge pay --admin --status", "", 1, "removed after the purge\nPurge again: conclave purge pay --admin")
		g.want("purge pay --admin --key gone --force --yes", "", 0, "rewritten")
		g.want("purge pay --admin --status", "", 0, "rewritten")
	}
	g.want("release delete pay v2", "", 0, "")
	g.want("purge shop --admin --yes", "", 0, "")
	g.want("purge pay --admin --status", "", 0, "rewritten")
}
