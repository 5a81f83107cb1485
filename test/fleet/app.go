package fleet

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/readertable"
)

// kind is how an app's pods get their document.
type kind int

const (
	wrapped kind = iota
	sidecar
	follow
	script
	oldAgent
	export
)

// strategy is how an app's pods are replaced.
type strategy int

const (
	rollingUpdate strategy = iota
	recreate
	// statefulSet replaces one pod at a time, under the same name.
	statefulSet
)

type image int

const (
	plainImage image = iota
	needsNewVersion
	brokenImage
)

// app is a workload, whose pods share one document.
type app struct {
	w        *world
	name     string
	request  readertable.Request
	kind     kind
	strategy strategy
	// startup and drain are how long a program takes to get ready, and to stop.
	startup, drain int
	// changed is set if the new version changes its document, and victim if that is bad for it.
	changed, victim bool
	// blind is set if the program never reads a changed file.
	blind bool

	replicas, generation, made int
	image                      image
	pods                       []*pod
	exporter
	witness
}

func newApp(w *world, number int, k kind) *app {
	a := &app{w: w, name: fmt.Sprint("app", number), kind: k, startup: w.between(1, 8), drain: oneOf(w, 0, 2, 10, 40)}
	a.strategy, a.shared = oneOf(w, rollingUpdate, rollingUpdate, recreate, statefulSet), oldVersion
	a.restarts = map[string]int{}
	a.request = readertable.Request{Namespace: "pay", Channel: "live", Layers: "app/base/\x00app/" + a.name + "/"}
	return a
}

// versionIn returns the version of the app's document in a release.
func (a *app) versionIn(release string) string {
	if !a.changed {
		return oldVersion
	}
	return release
}

// update replaces all pods.
func (a *app) update(next image) { a.image, a.generation = next, a.generation+1 }

func (a *app) sicken() {
	if len(a.pods) > 0 {
		a.pods[0].sick, a.hadSickPod, a.w.seemedFailing = true, true, true
	}
}

func (a *app) tick() {
	if a.kind == export {
		a.runExport()
	}
	a.pods = slices.DeleteFunc(a.pods, func(p *pod) bool { return p.gone })
	a.control()
	for _, p := range a.pods {
		p.tick()
	}
}

func (a *app) add(name string) *pod {
	a.made++
	if name == "" {
		name = fmt.Sprint(a.name, "-", a.generation, "-", a.made)
	}
	p := &pod{app: a, name: name, generation: a.generation, image: a.image, startAt: a.w.now + 1, created: a.w.now}
	a.pods = append(a.pods, p)
	return p
}

// control is the workload's controller.
func (a *app) control() {
	var current, outdated []*pod
	ready, stopping := 0, 0
	for _, p := range a.pods {
		switch {
		case p.trial != "":
		case p.removed:
			stopping++
		case p.generation == a.generation:
			current, ready = append(current, p), ready+count(p.ready)
		default:
			outdated = append(outdated, p)
		}
	}
	if len(current) > a.replicas {
		current[len(current)-1].remove()
		return
	}
	wanted, surge := a.replicas, (a.replicas+3)/4
	for i, p := range outdated {
		// A person deletes the failing pods of a StatefulSet, for which its controller waits.
		if a.strategy == recreate || !p.ready && (a.strategy == rollingUpdate || a.w.now-p.readyChanged > 60) || len(outdated)-i+ready > a.replicas ||
			a.strategy == statefulSet && i == 0 && stopping == 0 && ready == len(current) && len(current)+len(outdated) == a.replicas {
			p.remove()
		}
	}
	switch {
	case a.strategy == statefulSet:
		for i := 0; len(current)+len(outdated)+stopping < a.replicas; i++ {
			if name := fmt.Sprint(a.name, "-", i); !slices.ContainsFunc(a.pods, func(p *pod) bool { return p.name == name }) {
				current = append(current, a.add(name))
			}
		}
		return
	case a.strategy == recreate && len(current) == 0 && len(outdated)+stopping > 0:
		return
	case a.strategy == rollingUpdate:
		wanted = min(wanted, a.replicas+surge-len(outdated))
	}
	for range wanted - len(current) {
		a.add("")
	}
}

func count(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
