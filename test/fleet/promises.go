package fleet

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/readertable"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// witness is what really happened to an app.
type witness struct {
	// longestRun is the longest time for which a program worked with the new version.
	longestRun int
	// lastWorked is when a program last worked, and disturbed when a pod was last deleted.
	lastWorked, disturbed int
	// starvedSince is since when a pod has kept failing for lack of the running rollout's candidate, or 0.
	starvedSince int
	// present is set if the app had a working reader when the rollout began. fullLevel is set if that was at level 6.
	present, fullLevel bool
	scaled, hadSickPod bool
	// restarts counts how often each name was deleted with the candidate.
	restarts         map[string]int
	leftWithoutFacts int
}

func (s *witness) see(p *pod) {
	if !p.ready {
		return
	}
	s.lastWorked = p.w.now
	if p.version == newVersion && p.fault().kind != answersErrors {
		s.longestRun = max(s.longestRun, p.w.now-p.got)
		if p.kind == export && p.shared == newVersion { // Its pods are one reader.
			s.longestRun = max(s.longestRun, p.w.now-p.sharedAt)
		}
	}
}

// began notes the fleet at a rollout's start.
func (w *world) began() {
	for _, a := range w.apps {
		a.present, a.fullLevel = a.lastWorked >= w.now-1 && w.now-w.shaken > 45, w.level >= config.FleetLevel
	}
}

func (w *world) running() bool { return w.channel.Rollout.State == config.RolloutRunning }

// coversDocuments reports whether the promises hold for each document.
func (w *world) coversDocuments() bool {
	return len(w.apps) == 1 || w.apps[0].fullLevel && len(w.apps) <= rollout.MaxCompared
}

// checkBlast checks promise 1.
func (w *world) checkBlast() {
	if w.change != badForAll && w.change != badForOne || !w.running() || w.channel.Steps()[0] != config.StepOne || w.change == badForOne && !w.coversDocuments() {
		return
	}
	var victims []string
	for _, a := range w.apps {
		// An app that lacked its readers in step 1 couldn't be tried there.
		if !a.victim || a.scaled || a.hadSickPod || !a.present || a.kind == export && a.strategy != rollingUpdate {
			continue
		}
		for _, p := range a.pods {
			if p.version == newVersion && !p.removed && !p.failedOnStable && (a.kind == export || rollout.Choose(w.channel, &p.poll.report).Rollout != 0) {
				victims = append(victims, p.name)
			}
		}
	}
	if len(victims) > 1 {
		w.fail("small blast: %d readers run the bad change, such as %s and %s", len(victims), victims[0], victims[1])
	}
}

// checkSharing checks that an export's trial has held for a bake before all its pods get a candidate.
func (a *app) checkSharing(version string, d *client.Document) {
	if d.Candidate && version == d.ETag && !d.Channel.Rescue && a.strategy == rollingUpdate && a.longestRun < seconds(a.w.channel.Policy.Bake) {
		a.w.fail("small blast: %s shared the candidate after a trial of %d s", a.name, a.longestRun)
	}
}

// checkEnd checks a rollout that has just ended by itself.
func (w *world) checkEnd() {
	r := &w.channel.Rollout
	result := resultOf(r)
	switch {
	case r.State == config.RolloutCompleted && w.change != reverted:
		w.checkEvidence(r)
	case r.State != config.RolloutWithdrawn || w.change == badForAll || w.change == badForOne:
	case w.change == cure || w.change == renamed:
		if w.excuse == "" && !w.mayBeUnaware() {
			w.fail("no harm: the cure was withdrawn: %s", r.Reason)
		}
	case w.excuse == "an outage":
	case !result.inconclusive && (w.excuse == "" || result.blamesSilence):
		w.fail("blame: a good change was withdrawn: %s", r.Reason)
	case w.excuse == "" && (w.apps[0].fullLevel || w.change == good && !slices.ContainsFunc(w.apps, func(a *app) bool { return a.hadSickPod })) &&
		!slices.ContainsFunc(w.apps, func(a *app) bool { return a.leftWithoutFacts >= 3 }):
		w.fail("blame: a good change was withdrawn without ambiguous evidence: %s", r.Reason)
	}
}

// mayBeUnaware reports whether the leader may not know that a reader needs the candidate.
func (w *world) mayBeUnaware() bool {
	a := w.apps[0]
	return w.change == renamed && (a.kind == export || w.now-w.shaken < 360 && w.shaken > 0 ||
		!slices.ContainsFunc(a.pods, func(p *pod) bool { return p.failedOnStable && !p.removed && w.now-p.created > 8 }))
}

// checkEvidence checks promise 2, and that the result is true.
func (w *world) checkEvidence(r *config.Rollout) {
	result := resultOf(r)
	if w.apps[0].blind && len(w.channel.Policy.Checks) == 0 && result.passedEveryStep && !result.unverified {
		w.fail("truth: no program read the change, but the result is: %s", r.Reason)
	}
	for _, a := range w.apps {
		dropped := result.droppedDocument && (a.scaled || a.hadSickPod || a.image == brokenImage || a.generation > 0 || w.outageUntil > 0 || a.victim && w.shaken > commitAt)
		if a.changed && a.present && !dropped && w.coversDocuments() && !w.restored && a.longestRun < seconds(w.channel.Policy.Bake) {
			w.fail("evidence: no reader of %s ran the change for more than %d s, but: %s", a.name, a.longestRun, r.Reason)
		}
	}
}

// starve checks promise 4 for a pod that fails on the stable release, and has told the leader.
func (p *pod) starve() {
	a, w := p.app, p.w
	switch needed := w.change == reverted && w.keys == oldVersion && a.fullLevel || p.image == needsNewVersion; {
	case !needed || !w.running() || a.kind == export:
	case a.starvedSince <= max(w.shaken, w.downUntil, a.disturbed-100, w.lateUntil) || a.scaled:
		a.starvedSince = w.now
	case w.now-a.starvedSince > 100 && w.now-a.disturbed > 100:
		w.fail("no harm: pods of %s have failed for lack of the candidate for %d s", a.name, w.now-a.starvedSince)
	}
}

// checkStatus checks promise 5 for the ConfigChannel.
func (w *world) checkStatus(reason string) {
	if a := w.apps[0]; reason == v1.ReasonSynced && w.change == reverted && w.keys == newVersion && !a.scaled &&
		w.now-max(a.lastWorked, a.disturbed, w.downUntil) > seconds(readertable.SilentAfter)+10 && (w.shaken == 0 || w.now-w.shaken > 360) {
		w.fail("truth: the ConfigChannel is Synced, but no reader of %s has worked for %d s", a.name, w.now-a.lastWorked)
	}
}

// checkStuck judges a rollout that still runs long after the last event. It may wait for a
// document that has no working reader, or whose readers ended on the candidate.
func (w *world) checkStuck() {
	if w.level < config.FleetLevel && w.outageUntil > 0 {
		return // Only level 6 can give the stable release back to readers that failed on both.
	}
	if !w.running() && w.restored && w.excuse != "" {
		return // The restore lost a withdrawal, which the operator doesn't retry.
	}
	if w.channel.Fleet.Halted != "" && (w.excuse != "" || w.seemedFailing && (w.change == badForAll || w.change == badForOne) || slices.ContainsFunc(w.apps, func(a *app) bool { return a.leftWithoutFacts >= 3 })) {
		return // Ambiguous evidence during a rescue needs a person.
	}
	if w.running() && slices.ContainsFunc(w.apps, func(a *app) bool {
		return a.changed && w.now-a.lastWorked > 60 && (a.hadSickPod || a.victim && w.change != reverted)
	}) {
		return
	}
	w.fail("blame: the rollout of a change that is %s never ends; it waits for %s", changeNames[w.change], w.progress.Waiting)
}
