package configexport

import (
	"fmt"
	"maps"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/kubesim"
)

// This file has the steps of TestRandomDeploys: what people do, and what breaks.

// These are arguments of a script's steps.
const (
	copyPerTemplate = "copy-per-template"
	helmTool        = "helm"
	withoutKeys     = "without-keys"
	// recreateKind is a Deployment with the strategy Recreate.
	recreateKind = "Recreate"
	// parallelKind is a StatefulSet with the podManagementPolicy Parallel.
	parallelKind = "Parallel"
)

// defineChart sets how the chart is protected, its deploy tool, and the kinds of its one or two workloads.
func (r *deployRun) defineChart(copies, tool string, kinds []string) {
	r.hasCopyPerTemplate = copies == copyPerTemplate
	r.usesHelm = tool == helmTool
	for i, kind := range kinds {
		r.variants[i] = kind
		switch kind {
		case recreateKind:
			kind = "Deployment"
		case parallelKind:
			kind = "StatefulSet"
		}
		r.workloads = append(r.workloads, v1.Workload{Kind: kind, Name: []string{"front", "worker"}[i]})
	}
	r.logf("workloads %v, a copy per template: %t, Helm: %t", r.workloads, r.hasCopyPerTemplate, r.usesHelm)
}

func (r *deployRun) promote() {
	if r.store.isDown || !r.store.isRollingOut() {
		return
	}
	r.logf("PROMOTE")
	r.needsNoBake[r.store.lastRolloutKeys().value] = true
	r.store.putChannel(rollout.Complete(r.store.channel, "it was promoted on request"))
}

// undoRollout is conclave rollout undo.
func (r *deployRun) undoRollout() {
	previous := r.store.channel.Previous
	releases := []*config.Release{{Name: previous.Name, CreateRevision: previous.CreateRevision}}
	undone, err := rollout.Undo(r.store.channel, releases)
	if err != nil || r.store.isDown {
		return
	}
	r.logf("UNDO the rollout")
	r.store.putChannel(undone)
	r.hasUnseenEdit = true
	r.recordWithdrawal()
	r.mayFail = true
	r.needsNoBake[r.store.stableKeys().value] = true
}

// undoDeployment is kubectl rollout undo.
func (r *deployRun) undoDeployment(index int) {
	deployment, ok := r.workloadAt(index).(*appsv1.Deployment)
	if !ok || deployment.Spec.Paused {
		return
	}
	history := kubesim.History(deployment, all[*appsv1.ReplicaSet](r.cluster))
	if len(history) < 2 {
		return
	}
	earlierCopy := r.usedCopy(index)
	previous := history[len(history)-2]
	deployment.Spec.Template = *previous.Spec.Template.DeepCopy()
	deployment.Annotations = maps.Clone(previous.Annotations)
	r.edit("UNDO", deployment)
	r.recordUndo(r.usedCopy(index))
	if r.usedCopy(index) != earlierCopy {
		r.mayBeSeeded[r.usedCopy(index)] = true // The manual says that a second undo counts as a deploy.
	}
}

// edit saves a person's change of an object.
func (r *deployRun) edit(action string, object client.Object) {
	r.logf("%s %s", action, keyOf(object))
	r.saveSpec(object)
	r.hasUnseenEdit = true
}

func (r *deployRun) scale(index, count int) {
	workload := r.workloadAt(index)
	*replicasField(workload) = int32(count)
	r.edit(fmt.Sprint("SCALE to ", count), workload)
}

func (r *deployRun) pauseDeployment(index int) {
	if deployment, ok := r.workloadAt(index).(*appsv1.Deployment); ok {
		deployment.Spec.Paused = true
		r.edit("PAUSE", deployment)
	}
}

func (r *deployRun) pauseExport(index int) {
	export := r.objects["ConfigExport/"+r.exportName(index)].(*v1.ConfigExport)
	export.Spec.ReconcilePolicy = v1.ReconcilePaused
	r.edit("PAUSE", export)
}

func (r *deployRun) editCopy(index int) {
	if configMap, exists := r.objects["ConfigMap/"+r.declaredCopy(index)].(*corev1.ConfigMap); exists {
		editByHand(configMap, r.now)
		r.edit("EDIT", configMap)
		r.recordCopyChange(configMap.Name)
		r.mayNeedManualRestart = true
		// A restored export adopts whatever its copy has when it reads its first release.
		export, exists := r.objects["ConfigExport/"+configMap.Labels[v1.LabelExport]].(*v1.ConfigExport)
		if r.wasRestored && exists && export.Status.Digest == "" {
			r.wasSettled[configMap.Name+" "+editedValue] = true
		}
	}
}

func (r *deployRun) deleteCopy(index int) {
	key := "ConfigMap/" + r.declaredCopy(index)
	r.logf("DELETE %s", key)
	delete(r.objects, key)
	r.recordCopyChange(r.declaredCopy(index))
	r.hasUnseenEdit = true
}

// restore deletes the chart's objects, and creates them again as Velero does: without statuses, UIDs and owners, and
// with Conclave's resources last. The store has lost the chart too if the finalizers have run.
func (r *deployRun) restore(hasRunFinalizers bool, resourceDelay time.Duration) {
	losesKeys := hasRunFinalizers && !r.store.isDown
	r.logf("RESTORE; the store loses the keys: %t", losesKeys)
	backup := all[client.Object](r.cluster)
	clear(r.objects)
	r.memory = newOperatorMemory()
	r.store.isAtFirstRelease = false // The restored exports can't know how the stable release came about.
	if losesKeys {
		r.store.reset()
	}
	var resources []client.Object
	for _, object := range backup {
		object.SetOwnerReferences(nil)
		object.SetGeneration(1)
		if status := structField(object, "Status"); status.IsValid() {
			status.SetZero()
		}
		switch object.(type) {
		case *v1.ConfigSet, *v1.ConfigChannel, *v1.ConfigExport:
			resources = append(resources, object)
		case *corev1.ConfigMap, *appsv1.Deployment, *appsv1.StatefulSet:
			if !onTrial(object) {
				r.add(object)
			}
		}
	}
	r.recordRestore()
	r.advance(resourceDelay)
	for _, resource := range resources {
		r.add(resource)
	}
}

func (r *deployRun) refuseWrites(kind string) {
	r.refusedKind = kind
	r.logf("REFUSE the operator's writes of each %s", r.refusedKind)
}

func (r *deployRun) stopStore() {
	r.logf("STOP the store")
	r.store.isDown = true
}

func (r *deployRun) endFaults() {
	r.logf("END the faults")
	r.refusedKind = ""
	for _, version := range r.history { // The migrations of all deployed images end.
		for _, image := range version.images {
			r.firstStarts[image] = time.Unix(0, 0)
		}
	}
	if r.store.isDown {
		r.store.isDown = false
		r.store.elect()
	}
	for _, deployment := range all[*appsv1.Deployment](r.cluster) {
		if deployment.Spec.Paused {
			deployment.Spec.Paused = false
			r.edit("RESUME", deployment)
		}
	}
	for _, export := range all[*v1.ConfigExport](r.cluster) {
		if export.Spec.ReconcilePolicy == v1.ReconcilePaused {
			export.Spec.ReconcilePolicy = ""
			r.edit("RESUME", export)
		}
	}
}
