package configexport

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// This file checks promises 1, 2 and 4 of TestRandomDeploys, which rule out a false success. It reads no status but
// the verdict that it checks.

// deployFacts records what has really happened in a run.
type deployFacts struct {
	// isDelivered is set while conclave wait would succeed.
	isDelivered bool
	// mayBeSeeded has the copies whose templates a deploy has brought, until they have got that deploy's value.
	mayBeSeeded map[string]bool
	// written has the operator's last value for each copy.
	written map[string]string
	// wasSettled has an entry "COPY VALUE" for each value that a copy has had other than as a candidate.
	wasSettled map[string]bool
	// hasHadValue has the UIDs of the exports whose copy has had a value.
	hasHadValue map[types.UID]bool
	// hasFilled has the UIDs of the exports that have written a copy, or found the deployed value in it.
	hasFilled map[types.UID]bool
	// cameWithTemplate has the copies whose current value came with their template.
	cameWithTemplate map[string]bool
	// wasReady has an entry "WORKLOAD VALUE" once a regular pod was ready with the value, or no pod could be asked.
	wasReady map[string]bool
	// wasTried has an entry "WORKLOAD VALUE" once a trial pod was ready with the value.
	wasTried map[string]bool
	// trialWasWaived has an entry "WORKLOAD VALUE" if the workload could have no trial when its export was due to get
	// the value. A refused write may delay the value until the workload could have one.
	trialWasWaived map[string]bool
	// needsNoBake has the values that may reach the pods without a whole bake, such as a promoted one.
	needsNoBake map[string]bool
	// wasRestored is set once the namespace has been restored.
	wasRestored bool
	// isInstalled says for each workload whether the current ConfigSet has ever delivered to it.
	isInstalled [2]bool
}

func newDeployFacts() deployFacts {
	return deployFacts{
		mayBeSeeded: map[string]bool{}, written: map[string]string{}, wasSettled: map[string]bool{},
		wasReady: map[string]bool{}, wasTried: map[string]bool{}, needsNoBake: map[string]bool{},
		cameWithTemplate: map[string]bool{}, hasHadValue: map[types.UID]bool{}, trialWasWaived: map[string]bool{},
		hasFilled: map[types.UID]bool{},
	}
}

// endSeeding ends mayBeSeeded for the copies that the operator has been able to fill. A new export's first value
// needs no bake, unless checkNewValue has seen a rename.
func (r *deployRun) endSeeding() {
	retryIsPending := r.now.Sub(r.lastRefusal) < deployPeriod
	for i := range r.workloads {
		name := r.declaredCopy(i)
		isFilled := r.usedCopy(i) == name && r.valueIn(name) == r.chart.value
		export := r.objects["ConfigExport/"+r.exportName(i)]
		if export == nil || r.exportIsPaused(i) {
			continue
		}
		if r.mayBeSeeded[name] && isFilled {
			r.wasSettled[name+" "+r.chart.value] = true // A leftover with the deployed value needs no write.
			r.recordFill(export, r.chart.value, !r.hasHadValue[export.GetUID()])
		}
		if r.refusedKind != "" || retryIsPending {
			continue
		}
		if !r.hasHadValue[export.GetUID()] && r.valueIn(name) != "" {
			r.hasHadValue[export.GetUID()] = true
			r.needsNoBake[r.valueIn(name)] = true
		}
		if isFilled {
			delete(r.mayBeSeeded, name)
		}
	}
}

// recordFill records a new export's first value, which endSeeding misses while writes are refused.
func (r *deployRun) recordFill(export client.Object, value string, isInstall bool) {
	if isInstall && !r.hasFilled[export.GetUID()] {
		r.needsNoBake[value] = true
	}
	r.hasFilled[export.GetUID()] = true
}

// recordRestore records that the restored copies are all that is known of the past.
func (r *deployRun) recordRestore() {
	r.isDelivered = false
	r.wasRestored = true
	r.isInstalled = [2]bool{}
	for name := range r.written {
		r.written[name] = r.valueIn(name)
		r.wasSettled[name+" "+r.valueIn(name)] = true
		if r.valueIn(name) == "" {
			r.mayBeSeeded[name] = true
		}
	}
}

// recordPods records what the pods show after each tick.
func (r *deployRun) recordPods() {
	for _, pod := range all[*corev1.Pod](r.cluster) {
		value := r.runs[pod.UID]
		switch {
		case !isReady(pod):
		case onTrial(pod):
			r.wasTried[pod.Labels["app"]+" "+value] = true
		default:
			r.wasReady[pod.Labels["app"]+" "+value] = true
		}
	}
}

func (r *deployRun) exportIsPaused(workload int) bool {
	export, exists := r.objects["ConfigExport/"+r.exportName(workload)].(*v1.ConfigExport)
	return exists && export.Spec.ReconcilePolicy == v1.ReconcilePaused
}

func (r *deployRun) deploymentIsPaused(workload int) bool {
	deployment, ok := r.workloadAt(workload).(*appsv1.Deployment)
	return ok && deployment.Spec.Paused
}

// recordWaivers records the values that get no bake, because they come with a first install or meet no replicas.
func (r *deployRun) recordWaivers() {
	for name, value := range r.written {
		original, _, _ := strings.Cut(name, "-")
		if value == r.store.stableKeys().valueFor(original) {
			r.wasSettled[name+" "+value] = true
		}
	}
	for _, export := range all[*v1.ConfigExport](r.cluster) {
		name := trial.ObjectName(export)
		if export.Spec.ReconcilePolicy == v1.ReconcilePaused && r.valueIn(name) == editedValue {
			r.wasSettled[name+" "+editedValue] = true // An emergency edit also holds in an unused copy.
		}
	}
	for i, workload := range r.workloads {
		value := r.valueIn(r.usedCopy(i))
		hasNoReplicas := r.workloadAt(i) != nil && *replicasField(r.workloadAt(i)) == 0
		isEmergencyEdit := value == editedValue && r.exportIsPaused(i)
		if isEmergencyEdit || value == r.store.stableKeys().value {
			r.wasSettled[r.usedCopy(i)+" "+value] = true
		}
		if hasNoReplicas {
			r.wasReady[workload.Name+" "+value] = true
		}
		// Such a value hasn't skipped its trial, even if it passed only as the lesser evil in a rescue.
		hasPassedRollout := value == r.store.stableKeys().value && !r.cameWithTemplate[r.usedCopy(i)] &&
			strings.HasPrefix(r.store.channel.Rollout.Reason, "every step passed")
		if hasNoReplicas || !r.isInstalled[i] || hasPassedRollout {
			r.needsNoBake[value] = true
		}
	}
}

// verdict returns the ConfigSet's condition Reconciling, unless conclave wait would ignore it.
func (r *deployRun) verdict() metav1.Condition {
	set, exists := r.objects["ConfigSet/"+chartName].(*v1.ConfigSet)
	if !exists || set.Status.ObservedGeneration != set.Generation || len(set.Status.UnusedCopies) > 0 {
		return metav1.Condition{}
	}
	return *cmp.Or(meta.FindStatusCondition(set.Status.Conditions, v1.ConditionReconciling), new(metav1.Condition))
}

// checkVerdict checks promises 1 and 4 when the verdict turns Delivered, or is Delivered after a deploy.
func (r *deployRun) checkVerdict() {
	r.recordWaivers()
	verdict := r.verdict()
	r.checkFailure(verdict)
	wasDelivered := r.isDelivered
	r.isDelivered = verdict.Reason == v1.ReasonDelivered
	if !r.isDelivered || wasDelivered || r.isDeploying {
		return
	}
	for i, workload := range r.workloads {
		isNamed := strings.Contains(verdict.Message, workload.Name) || strings.Contains(verdict.Message, r.exportName(i))
		isUndone := r.usedCopy(i) != r.declaredCopy(i)
		isLeftBehind := isNamed && (r.deploymentIsPaused(i) || r.exportIsPaused(i) || isUndone)
		if !isLeftBehind {
			r.checkDeliveredTo(i)
			delete(r.mayRestartFor, workload.Name+" "+r.usedCopy(i))
			r.isInstalled[i] = r.isInstalled[i] || !r.exportIsPaused(i)
		}
	}
	r.deliveries++
	r.recordDelivery()
}

func (r *deployRun) checkDeliveredTo(workload int) {
	want := r.chart.value
	name := r.workloads[workload].Name
	if got := r.valueIn(r.usedCopy(workload)); got != want {
		r.failf("promise 1: Delivered, but a copy differs: %s has %q, want %q", r.usedCopy(workload), got, want)
	}
	for _, pod := range r.regularPods(r.workloadAt(workload)) {
		got := r.runs[pod.UID]
		isRunning := pod.Status.ContainerStatuses[0].State.Running != nil
		if isRunning && got != want {
			r.failf("promise 1: Delivered, but a pod differs: %s runs %q, want %q", pod.Name, got, want)
		}
	}
	if !r.wasReady[name+" "+want] {
		r.failf("promise 1: Delivered, but no pod was ready: %s with %q", name, want)
	}
	if failsInBake(want) && r.cameWithTemplate[r.usedCopy(workload)] && !r.needsNoBake[want] {
		r.failf("promise 4: Delivered, but the pods fail within a bake: %s with %q", name, want)
	}
	r.needsNoBake[want] = true // A delivered value is proven, even if it passed only as the lesser evil in a rescue.
}

// allowsTrial reports whether a workload can have a trial pod now.
func (r *deployRun) allowsTrial(workload int) bool {
	deployment, ok := r.workloadAt(workload).(*appsv1.Deployment)
	return ok && r.variants[workload] != recreateKind && !deployment.Spec.Paused && *deployment.Spec.Replicas > 0
}

// recordDelayedWrite records the waivers that apply to a write which a fault has stopped.
func (r *deployRun) recordDelayedWrite(object client.Object) {
	configMap, ok := object.(*corev1.ConfigMap)
	for i, workload := range r.workloads {
		if ok && r.usedCopy(i) == configMap.Name && !r.allowsTrial(i) {
			r.trialWasWaived[workload.Name+" "+configMap.Data["mode"]] = true
		}
	}
}

// checkWrite checks promise 2 before a write of the operator.
func (r *deployRun) checkWrite(old, object client.Object) {
	switch object := object.(type) {
	case *corev1.ConfigMap:
		isCopy := !onTrial(object) && !strings.Contains(object.Name, "-previous-")
		if isCopy && (old == nil || filesOf(old)["mode"] != object.Data["mode"]) {
			if old != nil {
				r.recordCopyChange(object.Name)
			}
			r.checkNewValue(object)
		}
	case *appsv1.Deployment, *appsv1.StatefulSet:
		name := configMapIn(&templateOf(object).Spec)
		isDamaged := r.valueIn(name) == editedValue && !r.wasSettled[name+" "+editedValue]
		if isDamaged && revisionName(old) != revisionName(object) {
			r.failUnlessRare("promise 2: a restart spreads an edit: %s reads %s", object.GetName(), name)
		}
		if revisionName(old) != revisionName(object) {
			r.checkRestart(object)
		}
	}
}

func (r *deployRun) checkNewValue(configMap *corev1.ConfigMap) {
	name := configMap.Name
	value := configMap.Data["mode"]
	original, _, _ := strings.Cut(name, "-")
	r.logf("  the operator writes %q to %s", value, name)
	isStable := value == r.store.stableKeys().valueFor(original)
	isCandidate := r.store.isRollingOut() && value == r.store.lastRolloutKeys().valueFor(original)
	isMissing := r.valueIn(name) == ""
	// Pods can't start without their copy, so the original may fill it if no release can.
	hasNoOtherSource := isMissing && r.store.stableKeys().valueFor(original) == ""
	export := r.objects["ConfigExport/"+configMap.Labels[v1.LabelExport]]
	isInstall := isMissing && !r.hasHadValue[export.GetUID()]
	if isRename := isInstall && !slices.Contains(r.isInstalled[:len(r.workloads)], false); isRename {
		r.hasHadValue[export.GetUID()] = true // The new export's first value needs a bake.
	}
	r.recordFill(export, value, isInstall && !r.hasHadValue[export.GetUID()])
	// A first release has had no rollout, so it replaces an undamaged copy only after a trial.
	needsTrial := r.store.isAtFirstRelease && !isMissing && r.valueIn(name) != editedValue
	switch {
	case (r.mayBeSeeded[name] || isInstall || hasNoOtherSource) && value == r.valueIn(original):
		r.wasSettled[name+" "+value] = true
		r.cameWithTemplate[name] = r.hasCopyPerTemplate
	case value == r.written[name]:
	case r.wasSettled[name+" "+value], isStable && !needsTrial:
		r.wasSettled[name+" "+value] = true
		r.cameWithTemplate[name] = false
	case isStable, isCandidate:
		r.checkTrial(name, value)
		if !r.someSourceHas(r.written[name], name, export) {
			r.wasSettled[name+" "+value] = true // The next deploy fills a copy whose content is lost.
		}
		r.cameWithTemplate[name] = false
	default:
		r.failUnlessRare("promise 2: a copy gets a value from nowhere: %q in %s", value, name)
	}
	r.written[name] = value
}

// someSourceHas reports whether a copy has a value, or could be repaired with it.
func (r *deployRun) someSourceHas(value, name string, export client.Object) bool {
	o := &observed{export: export.(*v1.ConfigExport)}
	original := o.export.Spec.CopyOf
	stable := r.store.stableKeys().valueFor(original)
	return slices.Contains([]string{r.valueIn(name), r.valueIn(original), r.valueIn(o.previousName()), stable}, value)
}

// checkTrial checks that a candidate has passed its trial, if a user of the copy can have one.
func (r *deployRun) checkTrial(name, value string) {
	for i, workload := range r.workloads {
		if r.usedCopy(i) != name || !r.allowsTrial(i) || r.trialWasWaived[workload.Name+" "+value] {
			continue
		}
		if !r.wasTried[workload.Name+" "+value] {
			r.failUnlessRare("promise 2: a copy gets a value without a trial: %q in %s", value, name)
		}
		// A trial is short if the workload fails without the candidate.
		mayFail := func(pod *corev1.Pod) bool {
			hasCrashed := pod.Status.ContainerStatuses[0].LastTerminationState.Terminated != nil
			return kindOfValue(r.runs[pod.UID]) != goodValue || (hasCrashed && !isReady(pod))
		}
		isRescue := slices.ContainsFunc(r.regularPods(r.workloadAt(i)), mayFail)
		if failsInBake(value) && !isRescue && !r.needsNoBake[value] {
			r.failUnlessRare("promise 4: an unproven value gets a short trial: %q in %s", value, name)
		}
	}
}
