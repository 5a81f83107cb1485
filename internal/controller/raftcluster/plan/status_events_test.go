package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestEventsTellWhatMattersAndNothingTwice(t *testing.T) {
	w := settledWorld(t, 3)
	for _, step := range []struct {
		name   string
		change func()
		want   string
	}{
		{"nothing", func() {}, ""},
		{"a restart", func() { w.unready("cfg-2") }, ""},
		{"a bad image", func() { w.crash("cfg-2", "ImagePullBackOff") }, "Warning ImagePullFailed"},
		{"the same again", func() {}, ""},
		{"quorum lost", func() { w.unready("cfg-1") }, "Warning NoLeader"},
		{"both are back", func() { w.startPod("cfg-1"); w.startPod("cfg-2"); w.elect() },
			"Normal LeaderHasQuorum, Normal AllMembersReady, Normal LeaderChanged"},
		{"a bad spec", func() { w.Cluster.Spec.Replicas = 2 }, "Warning InvalidSpec"},
		{"a good one", func() { w.Cluster.Spec.Replicas = 3 }, "Normal NotStalled"},
	} {
		if got := strings.Join(w.watch(step.change), ", "); got != step.want {
			t.Errorf("%s: events %q, want %q", step.name, got, step.want)
		}
	}
}

func TestNewClusterIsAnnouncedWhenItIsAvailable(t *testing.T) {
	w := newWorld(t, 3)
	if got := w.watch(func() {}); len(got) > 0 {
		t.Errorf("a cluster that has just been made gives %q", got)
	}
	got := strings.Join(w.watch(func() { w.run() }), ", ")
	if !strings.Contains(got, "Normal LeaderHasQuorum") {
		t.Errorf("its first leader gives %q", got)
	}
}

func TestNewMemberThatNeverComesToVoteIsAnnouncedOnce(t *testing.T) {
	w := settledAt(t, 3)
	w.lags = map[string]bool{"cfg-3": true}
	w.Cluster.Spec.Replicas = 5
	told := 0
	for range 100 {
		for _, event := range w.watch(func() { w.run() }) {
			if event == "Warning JoinFailing" {
				told++
			}
		}
		w.Now = w.Now.Add(time.Minute)
	}
	if told != 1 {
		t.Errorf("it is announced %d times, want once", told)
	}
}

// watch changes a world and returns the events of the change in its status.
func (w *world) watch(change func()) []string {
	before := *w.Cluster.Status.DeepCopy()
	change()
	w.Cluster.Status = Status(w.Observed, Decide(w.Observed, fixture.Image))
	var told []string
	for _, event := range StatusEvents(before, w.Cluster.Status) {
		told = append(told, event.Type+" "+event.Reason)
	}
	return told
}
