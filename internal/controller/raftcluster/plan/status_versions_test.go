package plan

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestStatusCurrentAndTargetVersion(t *testing.T) {
	w := settledWorld(t, 3)
	expect := func(when, current, target string) {
		t.Helper()
		status := Status(w.Observed, Decide(w.Observed, fixture.Image))
		if status.CurrentVersion != current || status.TargetVersion != target {
			t.Errorf("%s: %q on the way to %q, want %q and %q",
				when, status.CurrentVersion, status.TargetVersion, current, target)
		}
	}
	expect("at rest", "1.0.0", "1.0.0")
	w.outdate()
	expect("before the first pod is replaced", "1.0.0", "")
	for _, name := range []string{"cfg-1", "cfg-2"} {
		w.pass()
		w.Reports[name].Status.Version = "1.10.0-rc.1"
		expect("with "+name+" replaced", "1.0.0", "1.10.0-rc.1")
	}
	w.Cluster.Status = Status(w.Observed, Decide(w.Observed, fixture.Image))
	w.crash("cfg-0", "ImagePullBackOff")
	expect("while the last one can't answer", "1.0.0", "1.10.0-rc.1")
	w.run()
	w.Reports["cfg-0"].Status.Version = "1.10.0-rc.1"
	expect("after the last", "1.10.0-rc.1", "1.10.0-rc.1")
}

func TestVersionsAreComparedAsVersions(t *testing.T) {
	for _, pair := range [][2]string{
		{"1.9.0", "1.10.0"}, {"v1.9.0", "1.9.1"}, {"1.0.0-rc.1", "1.0.0"},
		{"dev", "0.0.1"}, {"dev", "dev-2"}, {"1.0.0", "v1.0.0"},
	} {
		if !isOlder(pair[0], pair[1]) || isOlder(pair[1], pair[0]) || isOlder(pair[0], pair[0]) {
			t.Errorf("want %q older than %q, and neither than itself", pair[0], pair[1])
		}
	}
	if got := currentVersion([]v1.MemberStatus{{Version: "2.0.0"}, {}, {Version: "1.9.9"}}); got != "1.9.9" {
		t.Errorf("the oldest of 2.0.0, unknown and 1.9.9 is %q", got)
	}
}
