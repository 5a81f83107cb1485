package fleet

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// workload simulates a Deployment or StatefulSet, with the controllers and the scheduler of Kubernetes.
type workload struct {
	app  *app
	name string
	// sets has the templates that still have pods, oldest first. The last is the current one.
	sets []*replicaSet
	// trials are the ReplicaSets of extra pods in which the app's ConfigExports test a new version.
	trials []*replicaSet
	// pods includes trial pods, oldest first.
	pods []*pod
	// configMapVersion is the version in the ConfigMap and Secret, which a container reads at its start.
	configMapVersion version

	// generation counts the templates, and podsCreated counts the pods.
	generation, podsCreated int
	// revision counts the changes of all objects. reconciledRevision is its value when the controllers last ran.
	revision, reconciledRevision int
}

// replicaSet is a template with its pods. For a StatefulSet, it stands for a revision.
type replicaSet struct {
	name     string
	image    image
	created  int
	template *corev1.PodTemplateSpec
	// wanted is spec.replicas.
	// live counts the pods that aren't deleted, and ready counts the live pods that are ready.
	wanted, live, ready int
	// lacksQuota is set while the quota keeps the set from creating a pod, since lacksQuotaSince.
	lacksQuota      bool
	lacksQuotaSince int

	// trialVersion is the version in a trial's own copy of the ConfigMap. It is noVersion for other sets.
	trialVersion version
}

func (a *app) addWorkload(name string) *workload {
	l := &workload{app: a, name: name, configMapVersion: oldVersion}
	l.restart()
	a.workloads = append(a.workloads, l)
	return l
}

func (l *workload) current() *replicaSet { return l.sets[len(l.sets)-1] }

func (l *workload) outdated() []*replicaSet { return l.sets[:len(l.sets)-1] }

// restart gives the workload a new template.
func (l *workload) restart() {
	l.generation++
	l.revision++
	l.sets = append(l.sets, l.newSet(fmt.Sprint(l.name, "-", l.generation)))
}

func (l *workload) newSet(name string) *replicaSet {
	a := l.app
	set := &replicaSet{name: name, image: a.image, created: a.w.now}
	if a.kind == export {
		set.template = a.newTemplate()
	}
	return set
}

// scale applies a new number of replicas. The next step of the strategy does the rest.
func (l *workload) scale() {
	l.revision++
	for _, set := range l.sets {
		set.wanted = min(set.wanted, l.app.replicas)
	}
}

// tick simulates one second. The controllers run only after a change, or while a StatefulSet's update may need a
// person to delete a stuck pod.
func (l *workload) tick() {
	waitsForPerson := l.app.strategy == statefulSet && len(l.sets) > 1
	if l.reconciledRevision != l.revision || waitsForPerson {
		l.reconciledRevision = l.revision
		l.reconcile()
	}
	for _, p := range l.pods {
		p.tick()
	}
}

// reconcile runs the controllers and the scheduler once.
func (l *workload) reconcile() {
	l.pods = slices.DeleteFunc(l.pods, func(p *pod) bool { return p.gone })
	current := l.current()
	l.sets = slices.DeleteFunc(l.sets, func(set *replicaSet) bool { return set != current && set.wanted+set.live == 0 })
	switch l.app.strategy {
	case statefulSet:
		l.reconcileStatefulSet()
	case recreate:
		l.recreate()
		l.reconcileReplicaSets()
	case rollingUpdate:
		l.stepRollingUpdate()
		l.reconcileReplicaSets()
	}
	l.schedule()
}

// stepRollingUpdate takes one step of a rolling update, with a maxSurge of 25 %.
func (l *workload) stepRollingUpdate() {
	a, current := l.app, l.current()
	wanted, available := 0, 0
	for _, set := range l.sets {
		wanted += set.wanted
		available += min(l.available(set), set.wanted)
	}
	// This is 25 % of the replicas, rounded up.
	surge := (a.replicas + 3) / 4
	added := min(a.replicas+surge-wanted, a.replicas-current.wanted)
	if added > 0 {
		l.resize(current, current.wanted+added)
		wanted += added
	}

	// Scale the old sets down as far as the minimum allows. The first loop removes unavailable pods, and the second
	// available ones.
	minimum := max(0, a.replicas-a.maxUnavailable)
	// spare is how many old pods may go. For example, with 4 old pods, 1 new pod that is still starting, and a
	// minimum of 3, it is 5 - 3 - 1 = 1.
	spare := wanted - minimum - max(0, current.wanted-l.available(current))
	for _, set := range l.outdated() {
		removed := max(0, min(spare, set.wanted-l.available(set)))
		l.resize(set, set.wanted-removed)
		spare -= removed
	}
	for _, set := range l.outdated() {
		removed := max(0, min(available-minimum, set.wanted))
		l.resize(set, set.wanted-removed)
		available -= removed
	}
}

// recreate starts the new pods once all old ones have stopped.
func (l *workload) recreate() {
	for _, set := range l.outdated() {
		l.resize(set, 0)
	}
	if !slices.ContainsFunc(l.pods, func(p *pod) bool { return !p.isCurrent() }) {
		l.resize(l.current(), l.app.replicas)
	}
}

func (l *workload) resize(set *replicaSet, wanted int) {
	if set.wanted != wanted {
		set.wanted = wanted
		l.revision++
	}
}

// reconcileReplicaSets simulates the ReplicaSet controller.
func (l *workload) reconcileReplicaSets() {
	for _, set := range slices.Concat(l.sets, l.trials) {
		for set.live > set.wanted {
			l.nextToDelete(set).remove()
		}
		for set.live < set.wanted && l.hasQuota() {
			l.podsCreated++
			l.addPod(set, fmt.Sprint(set.name, "-", l.podsCreated))
		}
		refused := set.live < set.wanted
		if refused != set.lacksQuota {
			set.lacksQuota = refused
			set.lacksQuotaSince = l.app.w.now
			l.revision++
		}
	}
}

func (l *workload) hasQuota() bool {
	return l.app.shortage != quotaShortage || len(l.pods) < l.app.capacity
}

// nextToDelete returns a set's newest unready pod, or else its newest pod.
func (l *workload) nextToDelete(set *replicaSet) (found *pod) {
	for _, p := range l.pods {
		if p.set != set || p.removed {
			continue
		}
		// p is newer than found, so it wins unless only found is unready.
		if found == nil || found.ready || !p.ready {
			found = p
		}
	}
	return found
}

// reconcileStatefulSet simulates the StatefulSet controller.
func (l *workload) reconcileStatefulSet() {
	a := l.app
	current := l.current()
	live := l.livePods()
	if len(live) > a.replicas {
		live[len(live)-1].remove()
		return
	}
	allAvailable := len(l.pods) == a.replicas && l.count((*pod).isAvailable) == a.replicas
	for i, p := range live {
		// The controller replaces one outdated pod at a time, and only while all pods are available. A failing
		// pod would block it forever, so the simulator assumes that a person deletes that pod after a minute.
		stuck := !p.ready && a.w.now-p.readyChanged > 60
		hasItsTurn := i == 0 && allAvailable
		if !p.isCurrent() && (stuck || hasItsTurn) {
			p.remove()
		}
	}
	for ordinal := 0; len(l.pods) < a.replicas; ordinal++ {
		name := fmt.Sprint(l.name, "-", ordinal)
		if l.podNamed(name) == nil {
			l.addPod(current, name)
		}
	}
}

// schedule gives the free nodes to the pods that have waited longest.
func (l *workload) schedule() {
	for i, p := range l.pods {
		fits := l.app.shortage != nodeShortage || i < l.app.capacity
		if !p.scheduled && !p.removed && fits {
			p.bind()
		}
	}
}

func (l *workload) podNamed(name string) *pod {
	for _, p := range l.pods {
		if p.name == name {
			return p
		}
	}
	return nil
}

// livePods returns the pods that aren't deleted.
func (l *workload) livePods() []*pod {
	return slices.DeleteFunc(slices.Clone(l.pods), func(p *pod) bool { return p.removed })
}

// count returns the number of live pods that match a condition.
func (l *workload) count(matches func(*pod) bool) (n int) {
	for _, p := range l.pods {
		if !p.removed && matches(p) {
			n++
		}
	}
	return n
}
