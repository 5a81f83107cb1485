package configexport

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks promises 3, 5, 6 and 7 of TestRandomDeploys, which rule out harm to a good deploy or a running pod.

// goodDeployFacts records what may explain a failure or a restart.
type goodDeployFacts struct {
	// lastGood is the last good version that was Delivered.
	lastGood chartValues
	// wasWithdrawn has the values whose rollout was withdrawn or undone.
	wasWithdrawn map[string]bool
	// mayFail is set if the last deploy's value was withdrawn before, or somebody has undone something since.
	mayFail bool
	// mayRestartFor has an entry "WORKLOAD COPY" from a change of the copy until the workload's restart or delivery.
	mayRestartFor map[string]bool
	// predatesChange has the UIDs of the pods that existed when their copy changed.
	predatesChange map[types.UID]bool
	// predatesRestart has the UIDs of the pods that existed when the operator restarted their workload.
	predatesRestart map[types.UID]bool
	// wasUndone is set once somebody has undone a workload.
	wasUndone bool
	// mayNeedManualRestart is set once somebody has edited a copy or undone a workload.
	mayNeedManualRestart bool
	// unusualEvents has the faults and manual changes since the verdict was last Delivered without them.
	unusualEvents map[string]bool
	// manualDeletions counts the pods that a person had to delete.
	manualDeletions int
	// rareFailure is the first breach of a promise that came after two unusual events, or "".
	rareFailure string
}

func newGoodDeployFacts() goodDeployFacts {
	return goodDeployFacts{
		wasWithdrawn: map[string]bool{}, mayRestartFor: map[string]bool{},
		predatesChange: map[types.UID]bool{}, predatesRestart: map[types.UID]bool{}, unusualEvents: map[string]bool{},
	}
}

func (r *deployRun) hasBrokenImage() bool {
	return slices.ContainsFunc(r.chart.images[:len(r.workloads)], isBrokenImage)
}

func (r *deployRun) chartIsGood() bool {
	return kindOfValue(r.chart.value) == goodValue && !r.hasBrokenImage()
}

func (r *deployRun) recordWithdrawal() {
	state := r.store.channel.Rollout.State
	if state == config.RolloutWithdrawn || state == config.RolloutUndone {
		r.wasWithdrawn[r.store.lastRolloutKeys().value] = true
	}
}

func (r *deployRun) recordCopyChange(name string) {
	for _, workload := range r.workloads {
		r.mayRestartFor[workload.Name+" "+name] = true
	}
	for _, pod := range all[*corev1.Pod](r.cluster) {
		if configMapIn(&pod.Spec) == name {
			r.predatesChange[pod.UID] = true
		}
	}
}

// recordUndo records a kubectl rollout undo, which may take back a deploy or a restart.
func (r *deployRun) recordUndo(usedCopy string) {
	r.mayFail = true
	r.wasUndone = true
	isOnTrial := r.store.isRollingOut() || r.store.isAtFirstRelease // The export tries a first release by itself.
	if candidate := r.store.lastRolloutKeys().value; isOnTrial && r.valueIn(usedCopy) == candidate {
		r.wasWithdrawn[candidate] = true // The operator may see the undo only after the next deploy.
	}
	r.mayNeedManualRestart = true
	for name := range r.written {
		r.recordCopyChange(name)
	}
}

// expectDelivery checks promise 3. It follows the verdict's advice to delete a pod for which Kubernetes waits, and to
// restart a workload after a person's change.
func (r *deployRun) expectDelivery() {
	r.awaitDelivery(lastDeployLimit)
	for range maxManualDeletions {
		if r.isDelivered || !r.deleteNamedPod() {
			break
		}
		r.awaitDelivery(lastDeployLimit)
	}
	for i := range r.workloads {
		isAdvised := !r.isDelivered && strings.Contains(r.verdict().Message, "rollout restart")
		if isAdvised && r.mayNeedManualRestart {
			workload := r.workloadAt(i)
			metav1.SetMetaDataAnnotation(&templateOf(workload).ObjectMeta, "kubectl.kubernetes.io/restartedAt", r.now.String())
			r.edit("RESTART", workload)
			r.awaitDelivery(lastDeployLimit)
		}
	}
	if !r.isDelivered {
		r.failUnlessRare("promise 3: a good value isn't Delivered: %s: %s", r.verdict().Reason, r.verdict().Message)
	}
}

// maxManualDeletions is the most pods that a chart can have.
const maxManualDeletions = 6

var deleteCommand = regexp.MustCompile("kubectl .* delete pod ([a-z0-9-]+)")

// deleteNamedPod runs the verdict's command to delete a pod, and reports whether there was one. Only a pod that runs,
// and that Kubernetes wouldn't replace either, may need a person.
func (r *deployRun) deleteNamedPod() bool {
	// While an earlier pod has a lapse, the StatefulSet waits for that pod instead.
	for waited := tick; waited < deployTimeout && !deleteCommand.MatchString(r.verdict().Message); waited += tick {
		r.advance(tick)
	}
	command := deleteCommand.FindStringSubmatch(r.verdict().Message)
	if command == nil {
		return false
	}
	pod := r.objects["Pod/"+command[1]].(*corev1.Pod)
	set := r.objects["StatefulSet/"+pod.Labels["app"]].(*appsv1.StatefulSet)
	isOutdated := pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision
	kubernetesWaits := isOutdated && !isReady(pod) // It has left the pod alone for lastDeployLimit.
	if !isRunning(pod) || !kubernetesWaits {
		r.failUnlessRare("promise 3: a person must delete a pod for no reason: %s", r.verdict().Message)
	}
	r.logf("DELETE pod %s", pod.Name)
	r.manualDeletions++
	r.remove(pod)
	return true
}

func isRunning(pod *corev1.Pod) bool {
	runs := func(c corev1.ContainerStatus) bool { return c.State.Running != nil }
	return slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses), runs)
}

// checkDeletion checks promise 7 before the operator deletes an object.
func (r *deployRun) checkDeletion(object client.Object) {
	pod, isPod := object.(*corev1.Pod)
	if !isPod || onTrial(pod) || isKept(pod) || !isRunning(pod) {
		return
	}
	isOwnChange := r.predatesRestart[pod.UID] || r.predatesChange[pod.UID]
	if isReady(pod) || !isOwnChange {
		r.failf("promise 7: the operator deletes a running pod, but not for its own change: %s", pod.Name)
	}
	for _, other := range all[*corev1.Pod](r.cluster) {
		isSibling := other.Labels["app"] == pod.Labels["app"] && other.UID != pod.UID
		if isSibling && other.DeletionTimestamp != nil && r.objects["StatefulSet/"+pod.Labels["app"]] != nil {
			r.failf("promise 7: the operator deletes the running pod %s while %s is stopping", pod.Name, other.Name)
		}
	}
}

// recordDelivery records that the verdict has turned Delivered.
func (r *deployRun) recordDelivery() {
	if r.chartIsGood() {
		r.lastGood = r.chart
	}
	hasFault := r.store.isDown || r.refusedKind != "" || r.writesUntilKill > 0
	for i := range r.workloads {
		hasFault = hasFault || r.deploymentIsPaused(i) || r.exportIsPaused(i)
	}
	if !hasFault {
		clear(r.unusualEvents)
	}
}

// recordUnusualDeploy records what is unusual about the next deploy.
func (r *deployRun) recordUnusualDeploy(next chartValues) {
	if r.chart.original != "" && next.original != r.chart.original {
		r.unusualEvents["rename"] = true
	}
	if next.images == r.chart.images {
		return
	}
	if slices.ContainsFunc(next.images[:], func(image string) bool { return kindOfValue(image) == migratingImage }) {
		r.unusualEvents["migration"] = true
	}
}

// failUnlessRare fails the run, unless the breach took two kinds of unusual event, such as a restore during a
// migration. A rule for each such pair would cost more than the breach, so those are only counted.
func (r *deployRun) failUnlessRare(format string, args ...any) {
	for _, export := range all[*v1.ConfigExport](r.cluster) {
		if export.Spec.CopyOf != r.chart.original {
			r.unusualEvents["rename"] = true // Its export is still there.
		}
	}
	if len(r.unusualEvents) < 2 {
		r.failf(format, args...)
	}
	if r.rareFailure == "" {
		r.rareFailure = fmt.Sprintf(format, args...)
		r.t.Logf("RARE seed=%d after %v: %s", r.source.seed, slices.Sorted(maps.Keys(r.unusualEvents)), r.rareFailure)
	}
}

// checkFailure checks promise 5. These reasons end conclave wait with status 8, and only they stall a deploy tool.
func (r *deployRun) checkFailure(verdict metav1.Condition) {
	hasFailed := verdict.Reason == v1.ReasonContentRejected || verdict.Reason == v1.ReasonKeysWithdrawn
	if strings.Contains(verdict.Message, "has left the copy") && !r.wasUndone { // Even between a deploy's writes.
		r.failUnlessRare("promise 5: a deploy counts as an undo: %s", verdict.Message)
	}
	if hasFailed && r.chartIsGood() && !r.isDeploying && !r.mayFail {
		cause := store.WithdrawalCause(r.store.channel.Attempt.Cause)
		if verdict.Reason == v1.ReasonKeysWithdrawn && !retry.IsTransient(cause) {
			r.failUnlessRare("promise 5: a good value is withdrawn without a retry: %s", verdict.Message)
		}
		r.failUnlessRare("promise 5: a good deploy fails: %s: %s", verdict.Reason, verdict.Message)
	}
}

// checkRestart checks promise 6 before the operator restarts a workload.
func (r *deployRun) checkRestart(workload client.Object) {
	entry := workload.GetName() + " " + configMapIn(&templateOf(workload).Spec)
	isNeeded := r.mayRestartFor[entry]
	hasPods := len(r.regularPods(workload)) > 0
	for _, pod := range r.regularPods(workload) {
		runsOtherValue := r.runs[pod.UID] != "" && r.runs[pod.UID] != r.valueIn(configMapIn(&pod.Spec))
		isNeeded = isNeeded || runsOtherValue || r.predatesChange[pod.UID]
		r.predatesRestart[pod.UID] = true
	}
	if hasPods && !isNeeded {
		r.failUnlessRare("promise 6: a needless restart: %s", entry)
	}
	delete(r.mayRestartFor, entry)
}
