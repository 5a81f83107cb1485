package plan

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// replaceAfter is the fixture's spec.recovery.memberReplacement.afterSeconds.
const replaceAfter = 10 * time.Minute

// absence is one reason why cfg-1 is missing.
type absence struct {
	name string
	// replaced says whether the member loses its volume once this state has lasted for afterSeconds.
	replaced bool
	// begin breaks the member's running pod.
	begin func(w *world)
}

const (
	mountFailure  = `MountVolume.MountDevice failed for volume "pvc-1" : driver not found`
	secretFailure = `MountVolume.SetUp failed for volume "config" : secret "a" not found`
	lostZone      = "1 node(s) had untolerated taint(s), " + volumeConflict
)

// absences is the table of all reasons for a missing member.
var absences = []absence{
	{"its PersistentVolume was deleted", true, func(w *world) {
		w.unschedule("cfg-1", `persistentvolumeclaim "data-cfg-1" bound to non-existent persistentvolume "pvc-1"`)
		w.claimOf("cfg-1").Status.Phase = corev1.ClaimLost
	}},
	{"its volume is stranded, and another node fits", true,
		pending(lostZone, PendingVolume{Stranded: true, SuccessorFits: true})},
	{"its volume's only Node was deleted", true,
		pending("2 Insufficient cpu", PendingVolume{Stranded: true, NodeDeleted: true})},
	{"its static volume is stranded, and a spare one fits", true,
		pending(lostZone, PendingVolume{Stranded: true, NeedsSpareVolume: true, SuccessorFits: true})},
	{"its volume is stranded, and the operator may not list the storage", true,
		pending(lostZone, PendingVolume{Stranded: true, StorageUnknown: true, SuccessorFits: true})},
	{"its static volume's Node was deleted", true,
		pending(volumeConflict, PendingVolume{Stranded: true, NeedsSpareVolume: true, NodeDeleted: true})},
	{"its volume doesn't attach", true, creating(`AttachVolume.Attach failed for volume "pvc-1" : not found`)},
	{"its volume is attached elsewhere", true, creating(`Multi-Attach error for volume "pvc-1"`)},
	{"its volume doesn't mount", true, creating(mountFailure)},
	{"its volume doesn't mount after a power cut", true, terminated("Unknown", 1, mountFailure)},
	{"its volume doesn't mount after a reboot", true, terminated("Completed", 0, mountFailure)},
	{"it exits with an I/O error", true, exits("Error", "node: open /var/lib/conclave/identity: input/output error")},
	{"it panics", true, exits("Error", "panic: bad page")},
	{"it runs, but is cut off", true, func(w *world) { w.Reports["cfg-1"] = Report{Err: errNoAnswer} }},
	{"it hangs", true, func(w *world) { w.unready("cfg-1") }},
	{"its log is incomplete", true, faulty},

	{"its pod is terminating", false, func(w *world) {
		w.unready("cfg-1")
		w.Pods["cfg-1"].DeletionTimestamp = new(metav1.NewTime(w.Now))
	}},
	{"its node is unreachable", false, func(w *world) {
		w.unready("cfg-1")
		status := &w.Pods["cfg-1"].Status
		status.Conditions = append(status.Conditions,
			corev1.PodCondition{Type: corev1.ContainersReady, Status: corev1.ConditionTrue})
	}},
	{"a quota refuses its pod", false, func(w *world) { startFailures["exceeded quota"](w, "cfg-1") }},
	{"its node is cordoned", false, pending("1 node(s) were unschedulable, "+volumeConflict, PendingVolume{})},
	{"its node is full", false, pending("1 Insufficient memory, "+volumeConflict, PendingVolume{})},
	{"its volume's nodes are unknown", false, pending(lostZone, PendingVolume{NodesUnknown: true})},
	{"its volume can't be read", false, func(w *world) { w.unschedule("cfg-1", volumeConflict) }},
	{"its volume is stranded, and no other node fits", false, pending(lostZone, PendingVolume{Stranded: true})},
	{"its static volume is stranded, and there is no spare one", false,
		pending(lostZone, PendingVolume{Stranded: true, NeedsSpareVolume: true})},
	{"its volume is stranded, and all other nodes are full", false,
		pending("2 Insufficient cpu", PendingVolume{Stranded: true, SuccessorFits: true})},
	{"its image can't be pulled", false, func(w *world) { w.crash("cfg-1", "ImagePullBackOff") }},
	{"its image takes long to pull", false, creating("")},
	{"the kubelet rejects its container", false, func(w *world) { w.crash("cfg-1", "CreateContainerConfigError") }},
	{"a Secret is missing", false, creating(secretFailure)},
	{"a Secret is missing after a power cut", false, terminated("Unknown", 1, secretFailure)},
	{"a Secret is missing after a reboot", false, terminated("Completed", 1, secretFailure)},
	{"nothing has started since a reboot", false, func(w *world) {
		terminated("Error", 1, "")(w)
		w.Pods["cfg-1"].Status.ContainerStatuses[0].State.Terminated.FinishedAt = metav1.NewTime(w.Now.Add(-time.Hour))
	}},
	{"its pod gets no network", false, creating("Failed to create pod sandbox: no IP addresses available")},
	{"its program can't be executed", false, exits("StartError", "exec format error")},
	{"it runs out of memory", false, exits("OOMKilled", "")},
	{"it refuses its token file", false, exits("Error", "node: /etc/conclave/admin/token holds no token")},
	{"it has another cluster's volume", false,
		exits("Error", "node: data directory /var/lib/conclave belongs to cluster a, not to b")},
	{"it crashes while the encryption keys are missing", false, func(w *world) {
		w.setExited("cfg-1", 1, "Error", 3)
		w.KeySecret = KeySecret{Problem: "it doesn't exist"}
	}},
	{"its log is incomplete, and there is no leader", false, func(w *world) {
		faulty(w)
		w.isolate("cfg-0", "cfg-2")
	}},
	{"it is stale, but responds", false, func(w *world) {
		w.Pods["cfg-1"].Status.Conditions[0].Status = corev1.ConditionFalse
	}},
	{"the kubelet reports an unknown state", false, func(w *world) { w.crash("cfg-1", "SomethingNew") }},
}

func pending(reasons string, volume PendingVolume) func(*world) {
	return func(w *world) {
		w.unschedule("cfg-1", reasons)
		w.setPendingVolume(volume)
	}
}

func creating(warning string) func(*world) {
	return func(w *world) {
		w.crash("cfg-1", "ContainerCreating")
		w.Warnings = map[string]string{"cfg-1": warning}
	}
}

// terminated leaves the container as it has ended just now.
func terminated(reason string, restarts int32, warning string) func(*world) {
	return func(w *world) {
		creating(warning)(w)
		ended := &corev1.ContainerStateTerminated{Reason: reason, FinishedAt: metav1.NewTime(w.Now)}
		status := &w.Pods["cfg-1"].Status.ContainerStatuses[0]
		status.RestartCount = restarts
		status.State = corev1.ContainerState{Terminated: ended}
	}
}

func exits(reason, message string) func(*world) {
	return func(w *world) { w.crashWithMessage("cfg-1", reason, message) }
}

func faulty(w *world) {
	w.Reports["cfg-1"].Status.Faulty = true
	w.Pods["cfg-1"].Status.Conditions[0].Status = corev1.ConditionFalse
}

// timeline takes cfg-1 through a series of absences. The leader doesn't hear from it in between.
type timeline struct {
	*world
	silentSince time.Time
}

func newTimeline(t *testing.T) *timeline {
	w := newWorld(t, 3)
	w.Now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	w.Cluster.Spec.Encryption = &v1.EncryptionSpec{SecretName: "keys"}
	w.KeySecret = KeySecret{Fingerprints: []string{"key"}}
	w = settleOnce(t, "timeline", w)
	w.claimOf("cfg-1").Spec.VolumeName = "pvc-1"
	return &timeline{world: w, silentSince: w.Now}
}

// repair ends the current absence. The pod of cfg-1 keeps its UID, and its container has run for a day.
func (l *timeline) repair() {
	before := l.Pods["cfg-1"]
	l.Warnings = nil
	l.PendingVolumes = nil
	l.KeySecret = KeySecret{Fingerprints: []string{"key"}}
	l.claimOf("cfg-1").Status.Phase = corev1.ClaimBound
	for _, name := range []string{"cfg-0", "cfg-1", "cfg-2"} {
		l.startPod(name)
	}
	pod := l.Pods["cfg-1"]
	if before != nil {
		pod.UID = before.UID
	}
	pod.Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(l.Now.Add(-24 * time.Hour))
	pod.Status.Conditions[0].LastTransitionTime = metav1.NewTime(l.Now)
	l.elect()
}

// stay lets an absence last for some time, and reconciles at its start and its end.
func (l *timeline) stay(state absence, duration time.Duration) {
	l.repair()
	state.begin(l.world)
	for _, elapsed := range []time.Duration{0, duration} {
		l.Now = l.Now.Add(elapsed)
		l.silent = map[string]int64{"cfg-1": l.Now.Sub(l.silentSince).Milliseconds()}
		l.elect()
		l.run()
	}
}

// expectReplaced checks whether cfg-1 has lost its volume, and that the cluster then becomes whole.
func (l *timeline) expectReplaced(want bool) {
	l.t.Helper()
	removed := slices.Contains(l.steps, "remove cfg-1")
	deleted := slices.Contains(l.steps, "delete data-cfg-1")
	if removed != want || deleted != want {
		l.t.Fatalf("got the steps %q, want a replacement: %t", l.steps, want)
	}
	if !want {
		l.repair()
	}
	l.expectMembers(l.run(), 3)
}

func TestReplacementTimelines(t *testing.T) {
	durations := []time.Duration{replaceAfter - time.Second, replaceAfter + time.Second, 24 * time.Hour}
	for _, state := range absences {
		for _, duration := range tier.ShortSize(durations[:2], durations) {
			t.Run(state.name+"/"+duration.String(), func(t *testing.T) {
				l := newTimeline(t)
				l.stay(state, duration)
				l.expectReplaced(state.replaced && duration > replaceAfter)
			})
		}
	}
}

// Each failure follows each other absence, which has lasted for as long as it can without a replacement.
func TestReplacementTimelinesIgnoreEarlierAbsence(t *testing.T) {
	tier.Long(t)
	causes := map[string]failureCause{}
	for _, state := range absences {
		causes[state.name] = causeOfAbsence(t, state)
	}
	for _, failure := range absences {
		if !failure.replaced {
			continue
		}
		for _, earlier := range absences {
			wait := time.Hour
			if earlier.replaced {
				wait = replaceAfter - time.Second
			}
			// Two forms of one cause share a clock, such as a failed attachment and a failed mount.
			if causes[earlier.name] == causes[failure.name] {
				continue
			}
			for _, duration := range []time.Duration{replaceAfter - time.Second, replaceAfter + time.Second} {
				t.Run(earlier.name+"/"+failure.name+"/"+duration.String(), func(t *testing.T) {
					l := newTimeline(t)
					l.stay(earlier, wait)
					l.stay(failure, duration)
					l.expectReplaced(duration > replaceAfter)
				})
			}
		}
	}
}

func causeOfAbsence(t *testing.T, state absence) failureCause {
	l := newTimeline(t)
	l.stay(state, 0)
	plan := l.plan()
	return membershipPlanner{o: l.Observed, id: plan.identity, view: plan.view}.causeOf("cfg-1")
}

func TestReplacementClockOfMountStartsAfterMaintenance(t *testing.T) {
	l := newTimeline(t)
	l.stay(absence{begin: pending("1 node(s) were unschedulable, "+volumeConflict, PendingVolume{})}, time.Hour)
	l.stay(absence{begin: creating(mountFailure)}, replaceAfter-time.Second)
	l.expectReplaced(false)
}

func TestReplacementClockOfCrashLoopSurvivesShortRuns(t *testing.T) {
	crashing := absence{begin: exits("Error", "panic: bad page")}
	restarted := absence{begin: func(w *world) {
		crashing.begin(w)
		running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(w.Now)}
		w.Pods["cfg-1"].Status.ContainerStatuses[0].State = corev1.ContainerState{Running: running}
	}}
	l := newTimeline(t)
	l.stay(crashing, replaceAfter-time.Second)
	l.stay(absence{begin: terminated("Error", 4, "Back-off restarting failed container node")}, 0)
	l.stay(restarted, time.Minute)
	if got := l.memberSteps(); got != "" {
		t.Fatalf("while the container runs: got the steps %s, want none", got)
	}
	l.stay(crashing, 0)
	l.expectReplaced(true)
}

func TestReplacementClockOfIncompleteLogSurvivesMissedPoll(t *testing.T) {
	l := newTimeline(t)
	l.stay(absence{begin: faulty}, replaceAfter-time.Second)
	l.stay(absence{begin: func(w *world) { w.unready("cfg-1") }}, 0)
	l.stay(absence{begin: faulty}, 2*time.Second)
	l.expectReplaced(true)
}

func TestReplacementClockRestartsWithOperatorOrPod(t *testing.T) {
	for name, restart := range map[string]func(*timeline){
		"operator": func(l *timeline) { l.Failures = nil },
		"pod":      func(l *timeline) { l.Pods["cfg-1"].UID = "new" },
	} {
		for _, duration := range []time.Duration{replaceAfter - time.Second, replaceAfter + time.Second} {
			t.Run(name+"/"+duration.String(), func(t *testing.T) {
				failing := absence{begin: creating(mountFailure)}
				l := newTimeline(t)
				l.stay(failing, replaceAfter-time.Second)
				restart(l)
				l.stay(failing, duration)
				l.expectReplaced(duration > replaceAfter)
			})
		}
	}
}

func TestStatusOfStrandedVolumeWithoutNodeNamesCommand(t *testing.T) {
	l := newTimeline(t)
	l.stay(absence{begin: pending(lostZone, PendingVolume{Stranded: true})}, time.Hour)
	l.expectMessage(v1.ConditionReady, "waits for a node", "kubectl -n prod delete --wait=false pvc/data-cfg-1 pod/cfg-1")
	l.stay(absence{begin: pending(lostZone, PendingVolume{Stranded: true, NeedsSpareVolume: true})}, 0)
	l.expectMessage(v1.ConditionReady, "needs a spare PersistentVolume")
	const someNodeIsFull = "0/4 nodes are available: 1 Insufficient cpu, 3 node(s) had volume node affinity conflict."
	withSpare := PendingVolume{Stranded: true, NeedsSpareVolume: true, SuccessorFits: true, ExcludedNodes: 3}
	l.stay(absence{begin: pending(someNodeIsFull, withSpare)}, 0)
	l.expectMessage(v1.ConditionReady, "A spare PersistentVolume exists, but its node may be full")
	l.stay(absence{begin: pending(lostZone, PendingVolume{Stranded: true, SuccessorFits: true})}, time.Minute)
	l.expectMessage(v1.ConditionReady, "No node can mount its volume pvc-1 since 2026-03-01T13:00:00Z")
	l.stay(absence{begin: pending(lostZone, PendingVolume{Stranded: true, SuccessorFits: true, StorageUnknown: true})}, 0)
	l.expectMessage(v1.ConditionReady, "let it list nodes, PersistentVolumes and StorageClasses")
}

func TestSuccessorNeedsNodeThatIsNotFull(t *testing.T) {
	for reasons, lacks := range map[string]bool{
		"1 Insufficient memory, 2 node(s) had volume node affinity conflict": true,
		"1 Insufficient memory, 3 node(s) had volume node affinity conflict": false,
	} {
		w := settledAt(t, 3)
		w.unschedule("cfg-1", reasons)
		volume := PendingVolume{Stranded: true, SuccessorFits: true, ExcludedNodes: 2}
		if got := lacksNodeForSuccessor(w.Pods["cfg-1"], volume); got != lacks {
			t.Errorf("lacksNodeForSuccessor(%s) = %t, want %t", reasons, got, lacks)
		}
	}
}

func TestEventsAreReadForContainerThatStaysTerminated(t *testing.T) {
	w := settledAt(t, 3)
	terminated("Completed", 0, "")(w)
	pod := w.Pods["cfg-1"]
	pod.Spec.NodeName = "a"
	for elapsed, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		if got := IsSlowToStart(pod, w.Now.Add(elapsed)); got != want {
			t.Errorf("IsSlowToStart() after %v = %t, want %t", elapsed, got, want)
		}
	}
}

func TestSchedulerShowsFreeNode(t *testing.T) {
	for _, test := range []struct {
		spread *v1.SpreadDomain
		nodes  string
		want   bool
	}{
		{nil, "1", true},
		{new(v1.SpreadNodes), "2", false},
		{new(v1.SpreadNodes), "3", true},
		{new(v1.SpreadZones), "9", false},
	} {
		w := settledAt(t, 3)
		w.Cluster.Spec.Pod.SpreadAcross = test.spread
		w.Pods["cfg-0"].Spec.NodeName = "a"
		w.Pods["cfg-2"].Spec.NodeName = "b"
		w.unschedule("cfg-1", "1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, "+
			test.nodes+" node(s) had volume node affinity conflict")
		if got := SchedulerShowsFreeNode(w.Observed, w.Pods["cfg-1"]); got != test.want {
			t.Errorf("SchedulerShowsFreeNode(%v, %s nodes) = %t, want %t", test.spread, test.nodes, got, test.want)
		}
	}
}
