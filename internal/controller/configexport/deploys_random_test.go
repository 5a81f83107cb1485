package configexport

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file chooses the steps of a seed of TestRandomDeploys.

const stepsPerSeed = 30

func (r *deployRun) chance(percent int) bool { return r.random.IntN(100) < percent }

func pickOne[T any](r *deployRun, choices ...T) T { return choices[r.random.IntN(len(choices))] }

func (r *deployRun) either(percent int, likely, otherwise string) string {
	if r.chance(percent) {
		return likely
	}
	return otherwise
}

func (r *deployRun) runSeed(seed int) {
	r.do("seed", seed)
	r.source.seek(0)
	chart := []any{
		r.either(65, copyPerTemplate, "one-copy"),
		r.either(50, helmTool, "kubectl"),
		pickOne(r, "Deployment", "Deployment", "Deployment", recreateKind, "StatefulSet", "StatefulSet"),
	}
	if r.chance(50) {
		chart = append(chart, pickOne(r, "Deployment", "StatefulSet"))
	}
	if i := slices.Index(chart, "StatefulSet"); i >= 0 && seed%3 == 0 {
		chart[i] = parallelKind
	}
	r.do("chart", chart...)
	for _, trait := range []string{exitsByDesign, stopsSlowly} {
		if r.chance(25) {
			r.do("trait", trait)
		}
	}
	r.doDeploy(r.withAnyValue(chartValues{chartKeys: chartKeys{original: "settings"}, images: [2]string{"v0", "v0"}}))
	steps := r.chooseSteps()
	for range stepsPerSeed {
		r.doPause()
		pickOne(r, steps...)()
	}

	r.do("end-faults")
	r.do("cancel-kill")
	mayRollBack := r.lastGood.value != "" && !r.wasWithdrawn[r.lastGood.value]
	if mayRollBack && r.chance(50) {
		r.doDeploy(r.lastGood)
		r.do("expect-delivery")
	}
	last := r.withValue(r.chart, goodValue)
	if r.chance(30) || r.hasBrokenImage() {
		image := fmt.Sprint("v", len(r.history))
		last.images = [2]string{image, image}
	}
	r.doDeploy(last)
	r.do("expect-delivery")
}

// doPause lets some time pass between two steps.
func (r *deployRun) doPause() {
	delay := pickOne(r, 0, tick, tick, 3*tick)
	if delay > 0 {
		r.do("wait", delay)
	}
	patience := pickOne(r, 0, 0, 4*tick, deployBake+4*tick, 4*deployBake)
	isStuck := r.store.isDown || r.refusedKind != "" || r.verdict().Status == metav1.ConditionFalse
	if isStuck && r.verdict().Reason != v1.ReasonBaking {
		patience /= 4
	}
	if patience > 0 && !r.isDelivered {
		r.do("await-delivery", patience)
	}
}

func (r *deployRun) doDeploy(values chartValues) {
	r.do("deploy", values.original, values.value, values.images[0], values.images[1])
}

// chooseSteps returns the steps that a run draws from. It leaves out about half of the kinds of step, so that some
// runs get far without a fault, and others repeat a few faults often.
func (r *deployRun) chooseSteps() []func() {
	deployValue := func() { r.doDeploy(r.withAnyValue(r.chart)) }
	deployImage := func() { r.doDeploy(r.withNewImage(r.chart)) }
	deployBoth := func() { r.doDeploy(r.withNewImage(r.withAnyValue(r.chart))) }
	rollBack := func() { r.doDeploy(r.recentVersion()) }
	endFaults := func() { r.do("end-faults") }
	steps := []func(){deployValue, deployValue, deployImage, deployBoth, rollBack, endFaults, endFaults}
	for _, step := range []func(){
		r.deployEarlierValue,
		r.renameOriginal,
		func() { r.do("promote") },
		func() { r.do("undo-rollout") },
		func() { r.do("undo-workload", r.anyWorkload()) },
		func() { r.do("scale", r.anyWorkload(), r.random.Int32N(4)) },
		func() { r.do("pause-workload", r.anyWorkload()) },
		func() { r.do("pause-export", r.anyWorkload()) },
		func() { r.do("edit-copy", r.anyWorkload()) },
		func() { r.do("delete-copy", r.anyWorkload()) },
		func() {
			r.do("restore", r.either(50, withoutKeys, "with-keys"), pickOne[time.Duration](r, 0, tick, 4*tick))
		},
		func() { r.do("refuse-writes", pickOne(r, "ConfigMap", r.workloads[r.anyWorkload()].Kind)) },
		func() { r.do("stop-store") },
		func() { r.do("kill-at-write", 1+r.random.IntN(8)) },
	} {
		if r.chance(40) {
			steps = append(steps, step)
		}
	}
	return steps
}

func (r *deployRun) withValue(values chartValues, kind string) chartValues {
	values.value = fmt.Sprint(kind, "-", len(r.history))
	return values
}

func (r *deployRun) withAnyValue(values chartValues) chartValues {
	badValue := pickOne(r, crashingValue, lateValue, lateValue, unreadyValue, flappingValue)
	return r.withValue(values, r.either(50, goodValue, badValue))
}

// withNewImage gives one workload a new image, or all of them.
func (r *deployRun) withNewImage(values chartValues) chartValues {
	unusualKind := pickOne(r, brokenImage, migratingImage, waitingImage, stuckImage)
	image := fmt.Sprint(r.either(60, "v", unusualKind+"-"), len(r.history))
	values.images[r.anyWorkload()] = image
	if r.chance(60) {
		values.images = [2]string{image, image}
	}
	return values
}

func (r *deployRun) anyWorkload() int { return r.random.IntN(len(r.workloads)) }

func (r *deployRun) recentVersion() chartValues {
	return pickOne(r, r.history[max(len(r.history)-4, 0):]...)
}

func (r *deployRun) deployEarlierValue() {
	values := r.chart
	values.value = r.recentVersion().value
	r.doDeploy(values)
}

func (r *deployRun) renameOriginal() {
	values := r.chart
	values.original = pickOne(r, "settings", "options")
	r.doDeploy(values)
}
