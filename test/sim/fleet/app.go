package fleet

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// An app is one simulated program with its pods. It reads a document, its part of the channel's configuration,
// either through a reader in each pod, or through a ConfigExport (it then "is an export"). An export first tests
// a change in a trial pod, an extra pod next to the workload's own.

// readerKind is how an app's pods get their configuration.
type readerKind string

const (
	supervisor readerKind = "agent that runs the program"
	sidecar    readerKind = "agent in a sidecar"
	follow     readerKind = "Follow"
	script     readerKind = "script"
	wrapper    readerKind = "script that runs the program"
	export     readerKind = "export"
)

// strategy is how an app's pods are replaced.
type strategy string

const (
	rollingUpdate strategy = "RollingUpdate"
	recreate      strategy = "Recreate"
	// statefulSet replaces one pod at a time, under the same name.
	statefulSet strategy = "StatefulSet"
)

// shortage is the resource that limits the number of an app's pods.
type shortage string

const (
	noShortage shortage = ""
	// nodeShortage leaves further pods pending.
	nodeShortage shortage = "nodes"
	// quotaShortage keeps further pods from being created.
	quotaShortage shortage = "quota"
)

// secret says whether a second export writes a Secret for the same workload.
type secret string

const (
	noSecret        secret = ""
	unchangedSecret secret = "unchanged"
	// changedSecret holds the password for the login in the first export. The program crashes if it gets the
	// change in only one of the two.
	changedSecret secret = "changed"
)

// manifest is an app's declared spec, and the cluster's capacity for it.
type manifest struct {
	kind                     readerKind
	strategy                 strategy
	replicas, maxUnavailable int
	image                    image
	// templateEdits counts the owner's changes of the pod template.
	templateEdits int
	// build counts the new images that don't change the program's behavior.
	build int
	// shortage is the scarce resource, if any.
	shortage shortage
	// capacity is the number of pods that fit during a shortage.
	capacity int

	// These apply to exports.
	secondExport secret
	trialPods    int
	requireTrial bool
	startStages
}

// app is a program with its workload. It embeds what its owner declared (manifest), how its code behaves (program),
// and what has happened to it (appHistory).
type app struct {
	w    *world
	name string
	manifest
	program
	appHistory
	// source is the document that the app's pods, or its first export, read.
	source source

	// The protected workload gets its configuration through Conclave. The baseline workload is a copy that gets
	// each git commit at once, to show how the app would do without Conclave. It is nil unless the app is an
	// export.
	protectedWorkload, baselineWorkload *workload
	// workloads lists the protected workload and, if there is one, the baseline workload.
	workloads []*workload
	exports   *exportGroup
}

// source is a document of the channel.
type source struct {
	request readertable.Request
	// changed is set if the commits change it.
	changed bool
}

// versionIn returns the version of the document in a release. For example, a document that the commits don't change
// is still v1 in release v2.
func (s *source) versionIn(release version) version {
	if !s.changed {
		return oldVersion
	}
	return release
}

// addSource adds a document that consists of a common base and the named overlay. A NUL separates the layers.
func (w *world) addSource(name string, changed bool) source {
	request := readertable.Request{Namespace: "pay", Channel: "live", Layers: "app/base/\x00app/" + name + "/"}
	w.changedLayers[request.Layers] = changed
	return source{request: request, changed: changed}
}

// maxStartup is the most seconds that a program takes to get ready.
const maxStartup = 8

// addApp adds an ordinary app. The scenario may alter it before deploy.
func (w *world) addApp(k readerKind, maxReplicas int) *app {
	a := &app{w: w, name: fmt.Sprint("app", len(w.apps))}
	a.manifest = manifest{kind: k, strategy: oneOf(w, rollingUpdate, rollingUpdate, recreate, statefulSet), trialPods: 1}
	a.program = program{
		startup:         w.between(1, maxStartup),
		drain:           oneOf(w, 0, 2, 10, 40),
		documentChanges: true,
		harmed:          w.isBad(newVersion),
	}
	a.replicas = w.between(1, maxReplicas)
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
	a.source = a.w.addSource(a.name, a.documentChanges)
	if a.kind == export {
		a.exports = newExportGroup(a)
	}
	a.protectedWorkload = a.addWorkload(a.name)
	if a.kind == export {
		a.baselineWorkload = a.addWorkload("baseline-of-" + a.name)
	}
}

// tick simulates one second of the app. For an export, it also checks that enough pods work (checkFloor), and that
// no trial pod is in their way.
func (a *app) tick() {
	if a.kind == export {
		a.exports.tick()
	}
	for _, l := range a.workloads {
		l.tick()
	}
	if a.kind == export {
		a.recordWorkload()
		a.checkFloor()
		a.checkTrialPods()
	}
}

// allowsTrial reports whether an export's manifest allows a trial pod.
func (a *app) allowsTrial() bool {
	return a.strategy == rollingUpdate && !a.locksVolume && a.trialPods > 0
}

// anyApp reports whether a condition holds for some app.
func (w *world) anyApp(matches func(*app) bool) bool {
	for _, a := range w.apps {
		if matches(a) {
			return true
		}
	}
	return false
}
