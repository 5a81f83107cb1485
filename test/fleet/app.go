package fleet

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// kind is how an app's pods get their document.
type kind string

const (
	wrapped  kind = "agent that runs the program"
	sidecar  kind = "agent in a sidecar"
	follow   kind = "Follow"
	script   kind = "script"
	oldAgent kind = "agent of 0.3.0"
	export   kind = "export"
)

// strategy is how an app's pods are replaced.
type strategy string

const (
	rollingUpdate strategy = "RollingUpdate"
	recreate      strategy = "Recreate"
	// statefulSet replaces one pod at a time, under the same name.
	statefulSet strategy = "StatefulSet"
)

// shortage is what limits the number of an app's pods.
type shortage string

const (
	plenty shortage = ""
	// nodes leaves further pods pending.
	nodes shortage = "nodes"
	// quota keeps further pods from being created.
	quota shortage = "quota"
)

// secret says whether a second export writes a Secret for the same workload.
type secret string

const (
	noSecret        secret = ""
	unchangedSecret secret = "unchanged"
	// changedSecret holds the password for the login in the first export. Half of a change crashes the program.
	changedSecret secret = "changed"
)

// manifest is what an app's owner has declared, and the room that the cluster has for it.
type manifest struct {
	kind                     kind
	strategy                 strategy
	replicas, maxUnavailable int
	image                    image
	// edits counts the owner's changes of the pod template.
	edits int
	// build counts the images that behave like their predecessors.
	build int
	// room is the number of pods that fit, if something is scarce.
	scarce shortage
	room   int

	// These apply to exports.
	secondExport secret
	trialPods    int
	requireTrial bool
	startStages
}

// app is a program with its workload.
type app struct {
	w    *world
	name string
	manifest
	program
	witness
	// source is the document that its pods read, or its first export.
	source source

	// real is the workload that Conclave serves. Only an export has a twin. workloads lists both.
	real, twin *workload
	workloads  []*workload
	exports    *group
}

// source is a document of the channel.
type source struct {
	request readertable.Request
	// changed is set if the commits change it.
	changed bool
}

// versionIn returns the version of the document in a release.
func (s *source) versionIn(release version) version {
	if !s.changed {
		return oldVersion
	}
	return release
}

func (w *world) addSource(name string, changed bool) source {
	request := readertable.Request{Namespace: "pay", Channel: "live", Layers: "app/base/\x00app/" + name + "/"}
	w.changedLayers[request.Layers] = changed
	return source{request: request, changed: changed}
}

// addApp adds an ordinary app. The scenario may alter it before deploy.
func (w *world) addApp(k kind, mostReplicas int) *app {
	a := &app{w: w, name: fmt.Sprint("app", len(w.apps))}
	a.manifest = manifest{kind: k, strategy: oneOf(w, rollingUpdate, rollingUpdate, recreate, statefulSet), trialPods: 1}
	a.program = program{startup: w.between(1, 8), drain: oneOf(w, 0, 2, 10, 40), changed: true, victim: w.isBad(newVersion)}
	a.replicas = w.between(1, mostReplicas)
	if k == export {
		a.replicas = min(a.replicas, 8)
	} else if a.strategy == statefulSet {
		a.replicas = min(a.replicas, 12)
	}
	w.apps = append(w.apps, a)
	return a
}

// deploy creates the app's workloads and exports.
func (a *app) deploy() {
	a.w.log("%s: %+v %+v", a.name, a.manifest, a.program)
	a.source = a.w.addSource(a.name, a.changed)
	if a.kind == export {
		a.exports = newGroup(a)
	}
	a.real = a.addWorkload(a.name)
	if a.kind == export {
		a.twin = a.addWorkload("twin-of-" + a.name)
	}
}

func (a *app) tick() {
	if a.kind == export {
		a.exports.tick()
	}
	for _, l := range a.workloads {
		l.tick()
	}
	if a.kind == export {
		a.watchWorkload()
		a.checkFloor()
		a.checkTrialPods()
	}
}

// allowsTrial reports whether an export's manifest allows a trial pod.
func (a *app) allowsTrial() bool {
	return a.strategy == rollingUpdate && !a.locksVolume && a.trialPods > 0
}

// anyApp reports whether a condition holds for some app.
func (w *world) anyApp(holds func(*app) bool) bool {
	for _, a := range w.apps {
		if holds(a) {
			return true
		}
	}
	return false
}
