package fleet

import (
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file makes a seed's random choices. oneOf picks one of its arguments, so repeating an argument makes it
// more likely, and chance takes a percentage. Times are in seconds. A document is the configuration that one app
// reads, and a bake is how long a rollout's step watches its readers.

// change is the kind of configuration change that a run tests.
type change string

const (
	good      change = "good"
	badForAll change = "bad for all"
	badForOne change = "bad for one document"
	// neededByNewImage comes with an image that fails on the old version.
	neededByNewImage change = "needed by a new image"
	// renamed is like neededByNewImage, but the old image also fails on the new version.
	renamed             change = "renamed key"
	goodWithBrokenImage change = "good beside a broken image"
	// reverted is bad for all readers. A person promotes it, and later commits the old keys.
	reverted change = "promoted and reverted"

	// lateDependency works only after an external dependency has arrived.
	lateDependency change = "late dependency"
	// newPassword becomes valid in the database at some time. The old password is revoked then or later.
	newPassword change = "new password"
	// badLater is bad for all, but shows only after minutes.
	badLater change = "bad after minutes"
	// goodButReverted is a good change, after which a person commits the old keys anyway.
	goodButReverted change = "good and reverted"
)

// scenario holds the random choices that a seed makes before the run. world embeds it, so w.change and w.fault are
// its fields.
type scenario struct {
	family Family
	change change
	// fault is the failure that a bad version causes.
	fault fault
	// The first app works with the new version from dependencyAt on, and with the old one until revokedAt.
	dependencyAt, revokedAt int
	// withoutDependency is the first app's symptom outside these times.
	withoutDependency symptom
	// firstBackOff is how long the kubelet takes for a container's first restart.
	firstBackOff int
}

// isBad reports whether a version harms some program, whatever else happens.
func (s *scenario) isBad(v version) bool {
	changeIsBad := s.changeFailsWithinBake() || s.change == badLater || s.change == reverted
	return changeIsBad && v == newVersion
}

// changeFailsWithinBake reports whether the change fails within a bake, so that a rollout must stop it.
func (s *scenario) changeFailsWithinBake() bool {
	return s.change == badForAll || s.change == badForOne
}

// comesWithImage reports whether the first app gets, along with the change, a new image that fails without it.
func (s *scenario) comesWithImage() bool { return s.change == neededByNewImage || s.change == renamed }

// setUp chooses the scenario. stages is the random source for chooseStartStages.
func (w *world) setUp(stages *rand.Rand, pods Pods) {
	w.family = oneOf(w, MixedFleet, DemandingWorkload)
	w.revokedAt = never
	policy := w.choosePolicy()
	w.chooseChange()
	w.chooseFault(&policy)
	w.log("%s, change %q, fault %+v, policy %+v", w.family, w.change, w.fault, policy)
	w.setUpStore(policy)
	w.setUpOperator(policy)
	if w.family == MixedFleet {
		w.chooseMixedFleet()
	} else {
		w.chooseDemandingWorkload()
	}
	if pods != PlainPods {
		w.chooseStartStages(stages, pods)
	}
	for _, a := range w.apps {
		a.deploy()
	}

	w.at(commitAt, "commit", func() { w.commit(newVersion) })
	w.planChange()
	w.planRandomEvents(&policy)
}

// planRandomEvents schedules up to five disturbances around the time of the rollout.
func (w *world) planRandomEvents(policy *config.ChannelPolicy) {
	lastBakeEnds := commitAt + len(policy.Steps)*seconds(policy.Bake) + 20
	for range oneOf(w, 0, 1, 1, 2, 3, 5) {
		if w.family == DemandingWorkload && w.chance(60) {
			w.planExportEvent(w.between(commitAt, lastBakeEnds+seconds(policy.Bake)))
		} else {
			w.planFleetEvent(w.between(commitAt-40, lastBakeEnds))
		}
	}
}

func (w *world) choosePolicy() config.ChannelPolicy {
	policy := config.DefaultChannelPolicy("app/")
	if w.chance(96) {
		policy.Bake = time.Duration(w.between(40, 80)) * time.Second
		policy.Timeout = time.Duration(w.between(60, 120)) * time.Second
		// A step is a percentage of the readers, and 0 stands for a single reader.
		policy.Steps = oneOf(w, [][]config.Step{policy.Steps, {0, 100}, {0, 100}, {0, 50}, {0}, {20, 100}, {100}}...)
		policy.TolerancePercent = oneOf[uint64](w, 0, 1, 1, 30)
	}
	if w.chance(8) {
		policy.Checks = []string{"errors"}
	}
	return policy
}

// chooseChange chooses the change.
func (w *world) chooseChange() {
	if w.family == DemandingWorkload {
		w.change = oneOf(w, good, good, good, good, badForAll, badForAll, badForAll, neededByNewImage, goodWithBrokenImage,
			lateDependency, newPassword, newPassword, badLater, goodButReverted)
		return
	}
	w.change = oneOf(w, good, good, good, good, badForAll, badForAll, badForOne, badForOne,
		neededByNewImage, renamed, goodWithBrokenImage, reverted)
	// Without this draw, the seeds that TestRareSeeds lists would run other scenarios.
	w.chance(15)
}

// chooseFault chooses how a program fails on a version that is bad for it. The first matching case wins.
func (w *world) chooseFault(policy *config.ChannelPolicy) {
	switch {
	case w.change == reverted || w.change == renamed:
		w.fault = fault{symptom: crashes}
	case w.change == badLater:
		w.fault = fault{symptom: crashes, after: w.between(90, 300)}
	// A pod that serves errors stays ready, so only a Prometheus check can find this fault.
	case len(policy.Checks) > 0 && w.chance(50):
		w.fault = fault{symptom: servesErrors}
	case w.family == DemandingWorkload && w.chance(10):
		w.fault = fault{symptom: flaps}
	default:
		w.fault = oneOf(w,
			fault{symptom: crashes},
			fault{symptom: crashes, after: 1},
			fault{symptom: crashes, after: w.between(10, 30)},
			fault{symptom: exits},
			fault{symptom: hangs},
			fault{symptom: failsProbe, after: w.between(0, 30)},
			fault{symptom: refuses},
			fault{symptom: freezes, after: w.between(0, 20)},
			fault{symptom: failsLiveness, after: w.between(10, 30)})
	}
}

// chooseMixedFleet adds apps of all kinds. A few seeds get many pods or many documents.
func (w *world) chooseMixedFleet() {
	w.firstBackOff = 10
	documents := oneOf(w, 1, 1, 1, 2, 2, 3)
	maxReplicas := oneOf(w, 1, 3, 5, 8)
	// Of 1000 seeds, 2 get up to 500 replicas, 3 get 50 to 80 documents, and 15 get up to 50 replicas.
	size := w.random.IntN(1000)
	switch {
	case size < 2:
		maxReplicas = 500
	case size < 5:
		documents = w.between(50, 80)
		maxReplicas = 3
	case size < 20:
		maxReplicas = 50
	}
	ignoresChanges := w.change == good && w.chance(5)
	for i := range documents {
		a := w.addApp(w.chooseKind(documents), maxReplicas)
		if w.change == badForOne {
			a.harmed = i == documents-1
		}
		// The commit always changes the first app's document, and the document of each app that it harms.
		a.documentChanges = i == 0 || a.harmed || w.chance(85)
		if ignoresChanges {
			a.kind = sidecar
			a.ignoresChanges = true
		}
	}
}

// chooseKind chooses the next app's kind of reader. If the random kind doesn't suit the scenario, it returns
// supervisor, which suits all.
func (w *world) chooseKind(documents int) readerKind {
	kind := oneOf(w, supervisor, supervisor, supervisor, sidecar, sidecar, follow, script, wrapper, export)

	// The leader can give the fix early to an app that fails on the stable release, but only if it learns of that.
	isFirstApp := len(w.apps) == 0
	willFailOnStable := w.change == reverted || (isFirstApp && w.comesWithImage())
	canReportThat := kind == supervisor || kind == sidecar || kind == export
	if willFailOnStable && !canReportThat {
		return supervisor
	}

	// The simulator leaves exports out of the fleets with 50 or more documents.
	allowsExports := documents <= 3
	if kind == export && !allowsExports {
		return supervisor
	}
	return kind
}

// chooseDemandingWorkload adds an app with a ConfigExport, and sometimes a second app. An export tests each change
// in an extra trial pod, and this app's workload may make that hard.
func (w *world) chooseDemandingWorkload() {
	w.firstBackOff = 1
	a := w.addApp(export, oneOf(w, 1, 2, 4, 8))
	a.strategy = oneOf(w, rollingUpdate, rollingUpdate, rollingUpdate, a.strategy)
	a.maxUnavailable = oneOf(w, a.replicas/4, 1)
	// Of 10 workloads, 3 exit on every version, 2 have capacity for at most one extra pod, and 1 can't run two pods at
	// once.
	switch w.random.IntN(10) {
	case 0, 1, 2:
		a.exitPattern = oneOf(w, crashesOnceAtStart, exitsWhenDone, helperRestarts)
		a.exitAfter = w.between(35, 60)
	case 3, 4:
		a.strategy = rollingUpdate
		a.shortage = oneOf(w, nodeShortage, quotaShortage)
		a.capacity = a.replicas + oneOf(w, 0, 0, 1)
		a.requireTrial = w.chance(15)
	case 5:
		a.locksVolume = true
		a.replicas = 1
		a.maxUnavailable = 1
		a.drain = 0
	}
	if w.chance(25) {
		a.secondExport = oneOf(w, changedSecret, changedSecret, unchangedSecret)
	}
	// The second app may use an agent, and a flapping probe is simulated only for exports.
	if w.chance(15) && w.fault.symptom != flaps {
		w.addApp(oneOf(w, supervisor, export), 3)
	}
}

// planChange schedules the events that belong to the change, such as a new image for the first app. An empty event
// only appears in the trace, and keeps the run going until its time.
func (w *world) planChange() {
	a := w.apps[0]
	w.withoutDependency = oneOf(w, crashes, crashes, failsProbe)
	switch w.change {
	case neededByNewImage, renamed:
		w.at(commitAt, "a new image", func() { a.setImage(needsNewVersion) })
	case goodWithBrokenImage:
		w.at(commitAt+w.between(0, 200), "a broken image", func() { a.setImage(brokenImage) })
		w.at(commitAt+w.between(400, 700), "the old image returns", func() { a.setImage(plainImage) })
	case reverted:
		w.at(commitAt, "start without steps", w.startByHand)
		w.at(commitAt+w.between(60, 600), "revert", func() { w.commit(oldVersion) })
	case goodButReverted:
		w.at(commitAt+w.between(60, 600), "revert", func() { w.commit(oldVersion) })
	case lateDependency:
		w.dependencyAt = commitAt + w.between(20, oneOf(w, 200, 1200))
		w.at(w.dependencyAt, "the dependency arrives", func() {})
	case newPassword:
		w.dependencyAt = commitAt + oneOf(w, 0, 0, w.between(20, 200), w.between(20, 1200))
		w.revokedAt = w.dependencyAt + oneOf(w, 0, w.between(0, 300))
		w.at(w.dependencyAt, "the database takes the new password", func() {})
		w.at(w.revokedAt, "the database revokes the old password", func() {})
	case good, badForAll, badForOne, badLater:
	}
}
