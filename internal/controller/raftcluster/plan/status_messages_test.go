package plan

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// message is what a condition of the present says.
func (w *world) message(kind string) string {
	w.t.Helper()
	for _, condition := range conditionsOf(w.Observed, Decide(w.Observed, fixture.Image)) {
		if condition.Type == kind {
			return condition.Message
		}
	}
	w.t.Fatalf("there is no condition %s", kind)
	return ""
}

// crashWithMessage lets a pod's program end again and again, and says what it wrote last.
func (w *world) crashWithMessage(name, reason, last string) {
	w.setExited(name, 1, reason, 3)
	w.Pods[name].Status.ContainerStatuses[0].LastTerminationState.Terminated.Message = last
}

func TestMessagesNameMemberAndRemedy(t *testing.T) {
	for name, test := range map[string]struct {
		breakIt func(*world)
		kind    string
		says    []string
	}{
		"one voter away": {func(w *world) { w.unready("cfg-2") }, v1.ConditionQuorumAtRisk,
			[]string{"2 of 3 voters are healthy (unhealthy: cfg-2);"}},
		"no quorum": {func(w *world) {
			for i := range w.Reports["cfg-0"].Status.Members {
				w.Reports["cfg-0"].Status.Members[i].SinceContactMillis = nil
			}
			delete(w.Pods, "cfg-1")
			delete(w.Reports, "cfg-1")
			w.Reports["cfg-2"].Status.Leader = ""
		}, v1.ConditionAvailable, []string{"leader cfg-0 lost contact with cfg-1, cfg-2,"}},
		"a volume lost": {func(w *world) { w.Claims["data-cfg-1"].Status.Phase = corev1.ClaimLost }, v1.ConditionVolumesReady,
			[]string{"data-cfg-1", "delete the claim and its pod"}},
		"a node that says why it ends": {func(w *world) {
			w.crashWithMessage("cfg-1", "Error", "time=10:00 level=INFO msg=starting\nnode: the log is damaged\nnode: move it away\n")
		}, v1.ConditionMembersReady, []string{"pod cfg-1 is crash-looping (last: Error, exit code 1): the log is damaged; move it away"}},
		"a volume that the node may not write": {func(w *world) {
			w.crashWithMessage("cfg-1", "Error", "node: open /var/lib/conclave/lock: permission denied\n")
		}, v1.ConditionMembersReady, []string{"permission denied. The member may not write its volume", "fsGroup"}},
		"an image without the program": {func(w *world) {
			w.crashWithMessage("cfg-1", "StartError", `exec: "/node": no such file`)
		},
			v1.ConditionMembersReady, []string{"exit code 1): exec: \"/node\": no such file"}},
		"a container that is refused": {func(w *world) {
			w.crash("cfg-1", "CreateContainerConfigError")
			w.Pods["cfg-1"].Status.ContainerStatuses[0].State.Waiting.Message = "image will run as root"
		}, v1.ConditionMembersReady, []string{"(CreateContainerConfigError): image will run as root"}},
		"a pod that isn't made": {func(w *world) {
			delete(w.Pods, "cfg-1")
			w.Warnings = map[string]string{"cfg-1": "exceeded quota"}
		}, v1.ConditionMembersReady, []string{"cfg-1 has no pod: exceeded quota"}},
		"a pod that doesn't start": {func(w *world) {
			w.crash("cfg-1", "ContainerCreating")
			w.Warnings = map[string]string{"cfg-1": "Multi-Attach error"}
		}, v1.ConditionMembersReady, []string{"pod cfg-1 isn't ready: Multi-Attach error"}},
		"another cluster's claim, while paused": {func(w *world) {
			w.Claims["data-cfg-1"].Annotations[v1.AnnotationClusterID] = "ffff"
			w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
		}, v1.ConditionReconciling, []string{
			"the operator changes nothing", "cluster ID ffff on PersistentVolumeClaim data-cfg-1",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			test.breakIt(w)
			for _, part := range test.says {
				if told := w.message(test.kind); !strings.Contains(told, part) {
					t.Errorf("%s says %q, want it to say %q", test.kind, told, part)
				}
			}
		})
	}
}

func TestNewClusterNamesTheMembersThatItsFirstLeaderWaitsFor(t *testing.T) {
	w := newWorld(t, 3)
	w.react = false
	w.run()
	w.Reports["cfg-1"] = Report{Err: errNoAnswer}
	if told := w.message(v1.ConditionAvailable); !strings.Contains(told,
		"needs all 3 members, and the operator gets no answer from cfg-1") {
		t.Errorf("Available says %q", told)
	}
}
