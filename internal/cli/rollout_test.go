package cli

import (
	"strings"
	"testing"
	"time"
)

func TestChannelsFromSetToDelete(t *testing.T) {
	g := newAPIFixture(t)
	run := func(line string, status int, says string) { t.Helper(); g.want(line, "y\n", status, says) }
	run("put pay app/url --value good", 0, "2")
	run("channel set pay live --tolerance 5", exitUsage, "such as 5%")
	run("channel set pay live --steps 50%,10%", 1, "must grow")
	run("channel set pay live --prefix app/ --steps 1,100% --tolerance 0", 0, "3")
	run("channel set pay live --bake 1m", 0, "4")
	run("channel get pay live", 0, "app/\nsteps           1,100%\nbake            1m0s")
	run("rollout wait pay live", 1, "rollout start pay live")
	run("rollout start pay live --check errors", exitUsage, "NAME=COMMAND")
	run("rollout start pay live --check errors=true", 1, "channel set pay live --prefix app/ --check errors")
	run("rollout start pay live", 0, "live-r4 completed")
	run("rollout withdraw pay live", 1, "no rollout is running")
	run("release delete pay live-r4", 1, "channel list")

	run("put pay app/url --value bad", 0, "7")
	run("rollout start pay live --no-wait", 0, "live-r7 started")
	run("rollout wait pay live --timeout 1s", 1, "live-r7 continues")
	run("rollout undo pay live", 1, "withdraw it instead")
	run("render pay --prefix app/ --channel live", 0, "good")
	run("rollout withdraw pay live --reason slow", 0, "--to-release live-r4")
	run("rollout status pay live", 0, "live-r7 withdrawn: slow")
	_, rollback, _ := strings.Cut(g.want("rollout wait pay live", "", exitWithdrawn, "withdrawn: slow").err,
		"run: conclave ")
	run(strings.TrimSpace(rollback), 0, "- bad\n+ good")

	run("rollout start pay live --release live-r7 --now --force", 0, "skipped the steps")
	run("rollout withdraw pay live", 1, "undo returns")
	run("rollout undo pay live", 0, "from live-r7 to live-r4")
	run("rollout start pay live --revision 7 --no-wait --force", 0, "live-r7 started")
	run("rollout promote pay live", 0, "live-r7 completed")
	run("channel set pay live --check errors", 0, "")
	run("rollout start pay live --release live-r4 --no-wait", 0, "live-r4 started")
	run("rollout wait pay live --timeout 1s --check errors=$PROBE", 1, " --check 'errors=$PROBE'")
	run("channel list pay", 0, "live-r7")
	run("channel delete pay live --prefix web/", exitNotFound, "no such channel")
	run("channel delete pay live", 0, "readers that got it keep it; to return them to live-r7, run: conclave channel set pay live --prefix app/")
	for deadline := time.Now().Add(time.Minute); !strings.Contains(g.load("audit"),
		`"channel":"live","method":"DELETE"`) && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	for _, method := range []string{"PUT", "start", "withdraw", "undo", "promote", "DELETE"} {
		if !strings.Contains(g.load("audit"), `"channel":"live","method":"`+method+`"`) {
			t.Errorf("the audit log lacks %s", method)
		}
	}
}

// Two concurrent starts may each make a release. The one that loses the race then tries again.
func TestStartPrefersAnEqualRolloutToItsEarlierAttempt(t *testing.T) {
	g := newServing(t)
	first := strings.TrimSpace(g.want("put pay app/v --value new", "", 0, "").out)
	second := strings.TrimSpace(g.want("put pay other --value 1", "", 0, "").out)
	g.want("rollout start pay live --no-wait --at "+first, "", 0, "live-r"+first+" started")
	g.want("release create pay live-r"+second+" --prefix app/ --at "+second, "", 0, "")
	g.want("rollout start pay live --no-wait --at "+second, "", 0, "live-r"+first+" started")
}
