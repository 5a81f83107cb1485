package fleet

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// The versions of a document. Releases and ETags have their names.
const (
	oldVersion = "v1"
	newVersion = "v2"
)

// commitAt is when the change is committed. The fleet has settled by then.
const commitAt = 130

// change is what the new version does to the programs.
type change int

const (
	good change = iota
	badForAll
	badForOne
	// cure comes with an image that fails on the old version.
	cure
	// renamed is a cure on which the old image fails.
	renamed
	besideBrokenImage
	// reverted is bad for all. Somebody promotes it, and commits the old keys later.
	reverted
)

var changeNames = []string{"good", "bad for all", "bad for one document", "cure", "renamed key", "good beside a broken image", "promoted and reverted"}

// Report is the result of one seed.
type Report struct {
	// Failure names the broken promise, or is empty.
	Failure string
	// Outcome is the kind of change, and how its rollout ended.
	Outcome string
}

type world struct {
	store
	operator
	random *rand.Rand
	trace  io.Writer
	// now counts seconds.
	now int

	change change
	// fault is what a bad version does to its victims.
	fault fault
	apps  []*app
	// events holds what happens in each second. calmAt is the time of the last one.
	events map[int][]func()
	calmAt int
	// outageUntil is the end of a failure of the database that all programs need.
	outageUntil int
	// excuse says why evidence against a good change may be ambiguous.
	excuse string
	// shaken is the last time at which the store lost what it knew, or a pod vanished.
	shaken   int
	restored bool
	// seemedFailing is set once a pod has fallen sick or vanished. Its successor may be rescued without need.
	seemedFailing bool
	failure       string
}

// Run simulates one seed. trace may be nil.
func Run(seed uint64, trace io.Writer) Report {
	w := &world{random: rand.New(rand.NewPCG(seed, 6)), trace: trace, events: map[int][]func(){}}
	w.setUp()
	for ; w.failure == "" && !w.over(); w.now++ {
		for _, event := range w.events[w.now] {
			event()
		}
		w.runOperator()
		for _, a := range w.apps {
			a.tick()
		}
		w.runLeader()
		w.checkBlast()
	}
	return Report{w.failure, changeNames[w.change] + ": " + w.channel.Rollout.State.String()}
}

func (w *world) time() time.Time { return time.Unix(1e9+int64(w.now), 0) }

func (w *world) log(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%5d %s\n", w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf(format, args...)
		w.log("FAILURE %s", w.failure)
	}
}

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

func (w *world) between(low, high int) int { return low + w.random.IntN(high-low+1) }

func oneOf[T any](w *world, list ...T) T { return list[w.random.IntN(len(list))] }

func seconds(d time.Duration) int { return int(d / time.Second) }

func (w *world) at(second int, name string, event func()) {
	w.calmAt = max(w.calmAt, second)
	w.events[second] = append(w.events[second], func() {
		w.log("event: %s", name)
		event()
	})
}

func (w *world) setUp() {
	policy := config.DefaultChannelPolicy("app/")
	if w.chance(96) {
		policy.Bake, policy.Timeout = time.Duration(w.between(40, 80))*time.Second, time.Duration(w.between(60, 120))*time.Second
		policy.Steps = oneOf(w, policy.Steps, []config.Step{0, 100}, []config.Step{0, 100}, []config.Step{0, 50}, []config.Step{0}, []config.Step{20, 100}, []config.Step{100})
		policy.TolerancePercent = oneOf[uint64](w, 0, 1, 1, 30)
	}
	if w.chance(8) {
		policy.Checks = []string{"errors"}
	}
	w.level = oneOf[uint64](w, 6, 6, 6, 6, 6, 6, 6, 5)
	w.change = oneOf(w, good, good, good, good, badForAll, badForAll, badForOne, badForOne, cure, renamed, besideBrokenImage, reverted)
	w.fault = oneOf(w, fault{crashes, 0}, fault{crashes, 1}, fault{crashes, w.between(10, 30)}, fault{exits, 0}, fault{hangs, 0},
		fault{failsProbe, w.between(0, 30)}, fault{refuses, 0}, fault{freezes, w.between(0, 20)}, fault{failsLiveness, w.between(10, 30)})
	if w.change == reverted || w.change == renamed {
		w.fault = fault{crashes, 0}
	} else if len(policy.Checks) > 0 && w.chance(50) {
		w.fault = fault{answersErrors, 0}
	}
	if w.change == cure || w.change == renamed {
		w.level = config.FleetLevel
	}
	w.log("change %s, fault %+v, level %d, policy %+v", changeNames[w.change], w.fault, w.level, policy)
	w.setUpStore(policy)
	w.setUpOperator(policy)
	w.setUpApps()
	w.at(commitAt, "commit", func() { w.commit(newVersion) })
	w.planChange()
	for range oneOf(w, 0, 1, 1, 2, 3, 5) {
		w.planChurn(w.between(commitAt-40, commitAt+len(policy.Steps)*seconds(policy.Bake)+20))
	}
}

func (w *world) setUpApps() {
	documents, most := oneOf(w, 1, 1, 1, 2, 2, 3), oneOf(w, 1, 3, 5, 8)
	switch size := w.random.IntN(1000); {
	case size < 2:
		documents, most = w.between(1, 3), 500
	case size < 5:
		documents, most = w.between(50, 80), 3
	case size < 20:
		most = 50
	}
	blind := w.change == good && w.chance(5)
	for i := range documents {
		a := newApp(w, i, oneOf(w, wrapped, wrapped, wrapped, sidecar, sidecar, follow, script, oldAgent, export))
		a.replicas, a.changed = w.between(1, most), i == 0 || w.chance(85)
		a.victim = w.change == badForAll || w.change == reverted || w.change == badForOne && i == documents-1
		switch rescued := i == 0 && (w.change == cure || w.change == renamed) || w.change == reverted; {
		case blind:
			a.kind, a.blind = sidecar, true
		case rescued && a.kind > sidecar && (a.kind != export || w.change == reverted), a.kind == export && (w.level < config.FleetLevel || documents > 3):
			a.kind = wrapped
		}
		a.changed = a.changed || a.victim
		if a.kind == export {
			a.replicas = min(a.replicas, 8)
		} else if a.strategy == statefulSet {
			a.replicas = min(a.replicas, 12)
		}
		w.log("%s: kind %d, strategy %d, %d replicas, changed %v, victim %v", a.name, a.kind, a.strategy, a.replicas, a.changed, a.victim)
		w.apps = append(w.apps, a)
	}
}

// planChange adds what belongs to the commit.
func (w *world) planChange() {
	a := w.apps[0]
	switch w.change {
	case cure, renamed:
		w.at(commitAt, "a new image", func() { a.update(needsNewVersion) })
	case besideBrokenImage:
		w.at(w.between(commitAt, commitAt+200), "a broken image", func() { a.update(brokenImage) })
		w.at(commitAt+w.between(400, 700), "the old image returns", func() { a.update(plainImage) })
	case reverted:
		w.at(commitAt, "start without steps", func() { w.start("admin", true) })
		w.at(commitAt+w.between(60, 600), "revert", func() { w.commit(oldVersion) })
	default:
	}
}

func (w *world) planChurn(at int) {
	a := oneOf(w, w.apps...)
	elect := func() { w.at(at+w.between(0, 3), "election", w.elect) }
	switch w.random.IntN(14) {
	case 0, 1, 2:
		w.at(at, "rolling restart of "+a.name, func() { a.update(a.image) })
	case 3:
		replicas := w.between(1, 2*a.replicas)
		w.at(at, "scale "+a.name, func() { a.replicas, a.scaled = replicas, true })
	case 4:
		replicas := a.replicas
		w.at(at, "scale "+a.name+" to zero", func() { a.replicas, a.scaled = 0, true })
		w.at(at+oneOf(w, 20, 100, 200, 900), "scale "+a.name+" back", func() { a.replicas = replicas })
	case 5:
		elect()
		fallthrough
	case 6:
		w.at(at, "drain", func() { w.somePods(30, (*pod).remove) })
	case 7:
		elect()
	case 8:
		w.at(at, "lost quorum", func() { w.downUntil = w.now + w.between(5, 120) })
	case 9:
		w.at(oneOf(w, at, commitAt-w.between(1, 60)), "a machine dies", func() { w.somePods(15, (*pod).vanish) })
	case 10:
		if w.change <= badForOne && a.kind != export {
			w.at(commitAt-60, "a pod of "+a.name+" falls sick", a.sicken)
		}
	case 11:
		if w.change == good {
			w.at(at, "database outage", func() { w.outageUntil, w.excuse = w.now+w.between(20, 200), "an outage" })
			w.calmAt = max(w.calmAt, at+200)
		}
	case 12:
		w.at(at, "edit of the steps", func() { w.resource.Spec.Steps = oneOf(w, []string{"100%"}, []string{"1", "30%", "100%"}) })
	default:
		w.planStoreEvent(at)
	}
}

func (w *world) planStoreEvent(at int) {
	switch {
	case w.level < config.FleetLevel:
		w.at(at, "raise to level 6", func() { w.level = config.FleetLevel })
	case w.change == good && w.chance(50):
		w.at(w.between(commitAt-20, at+20), "backup", func() { w.backup = new(*w.channel) })
		w.at(at+w.between(30, 300), "restore", w.restore)
	default:
		w.at(at, "reports come late, twice and out of order", func() { w.lateUntil = w.now + 120 })
	}
}

func (w *world) somePods(percent int, act func(*pod)) {
	for _, a := range w.apps {
		for _, p := range a.pods {
			if !p.removed && w.chance(percent) {
				act(p)
			}
		}
	}
}

// over reports whether the run has ended. A rollout that takes too long ends it too.
func (w *world) over() bool {
	r, p := &w.channel.Rollout, &w.channel.Policy
	if w.now <= max(w.calmAt, commitAt+30) {
		return false
	}
	if r.State != config.RolloutRunning && w.status.Digest == w.keys && r.Release.Name == w.keys && w.channel.Held == "" {
		return true
	}
	if w.now < w.calmAt+1500+(len(w.channel.Steps())+2)*seconds(p.Bake+p.Timeout) {
		return false
	}
	w.checkStuck()
	return true
}
