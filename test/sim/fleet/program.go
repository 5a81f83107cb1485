package fleet

import "slices"

// This file decides how a pod's simulated program behaves with a given configuration. Each second, the pod asks
// faultOn for its fault, such as "crashes 20 s after it receives v2", and then acts that fault out.

// version identifies the content of a document, the configuration that one app reads. Its name, such as "v2", also
// serves as the release's name and the ETag.
type version int

const (
	noVersion version = iota
	oldVersion
	// newVersion has the change under test.
	newVersion
	// nextVersion is the change with a harmless second commit.
	nextVersion
	// mixedVersion means that a pod reads two exports that hold different versions.
	mixedVersion
)

var versionNames = [...]string{"", "v1", "v2", "v3", "mixed"}

func (v version) String() string { return versionNames[v] }

func versionNamed(name string) version { return version(slices.Index(versionNames[:], name)) }

// image says which versions a container image works with.
type image int

const (
	// plainImage is the image that every app starts with.
	plainImage image = iota
	// needsNewVersion crashes on oldVersion.
	needsNewVersion
	// brokenImage crashes on every version.
	brokenImage
)

// symptom is how a program fails.
type symptom string

const (
	healthy symptom = ""
	crashes symptom = "crashes"
	exits   symptom = "exits with 0"
	// hangs never gets ready.
	hangs      symptom = "hangs"
	failsProbe symptom = "fails its probe"
	// flaps fails its probe for 10 s in every 30.
	flaps symptom = "flaps"
	// refuses fails the agent's --check.
	refuses symptom = "refuses"
	// freezes stops the reader too.
	freezes       symptom = "freezes"
	failsLiveness symptom = "fails its liveness probe"
	// servesErrors stays ready. Only a check sees it.
	servesErrors symptom = "answers with errors"
)

// fault is a symptom that a program shows from some seconds after it received a version.
type fault struct {
	symptom symptom
	after   int
	// cause is set if the version didn't cause the fault.
	cause externalCause
}

// exitPattern describes a program's baseline exits: exits that happen on every version, and so say nothing about
// a candidate.
type exitPattern string

const (
	noExitPattern exitPattern = ""
	// crashesOnceAtStart crashes once in each new pod, before it is ready.
	crashesOnceAtStart exitPattern = "crashes once at its start"
	// exitsWhenDone is a worker that exits with 0 after each batch.
	exitsWhenDone exitPattern = "exits when done"
	// helperRestarts has a second container that crashes again and again.
	helperRestarts exitPattern = "its helper restarts"
)

// program is how an app's code behaves.
type program struct {
	// startup and drain are how long it takes to get ready, and to stop.
	startup, drain int
	// documentChanges is set if the commits change the program's document.
	// harmed is set if the new version is bad for the program.
	documentChanges, harmed bool
	// ignoresChanges is set if the program never reads a changed file.
	ignoresChanges bool
	exitPattern    exitPattern
	// exitAfter is how many seconds a container runs before a repeating exitPattern ends it.
	exitAfter int
	// locksVolume is set if it crashes while an older pod runs.
	locksVolume bool
}

// faultOn returns the fault that the pod would show with a version now.
func (p *pod) faultOn(v version) fault {
	f := p.programFaultOn(v)
	if f.symptom != healthy {
		f.symptom = p.app.kind.visibleSymptom(f.symptom)
	}
	return f
}

// programFaultOn is faultOn before the symptom is adapted to the kind of reader.
func (p *pod) programFaultOn(v version) fault {
	// An external fault hides any fault of the version.
	if external := p.externalFault(); external.symptom != healthy {
		return external
	}
	if p.cannotStartWith(v) {
		return fault{symptom: crashes}
	}
	if missing, ok := p.dependencyFault(v); ok {
		return missing
	}
	if v == newVersion && p.isHarmedByChange() {
		return p.w.fault
	}
	return fault{}
}

// externalFault returns the fault that a disturbance of the run now causes on every version, or the zero value.
func (p *pod) externalFault() fault {
	switch {
	case p.unhealthy:
		return fault{symptom: failsProbe, cause: unhealthyPod}
	case p.w.now < p.w.databaseDownUntil:
		return fault{symptom: crashes, cause: outage}
	case p.set.image == brokenImage:
		return fault{symptom: crashes, cause: badImage}
	}
	return fault{}
}

// cannotStartWith reports whether the program crashes at once with a version.
func (p *pod) cannotStartWith(v version) bool {
	exportsDisagree := v == mixedVersion
	tooOldForImage := v == oldVersion && p.set.image == needsNewVersion
	if exportsDisagree || tooOldForImage {
		return true
	}
	// The workload's oldest pod holds the lock on the volume.
	return p.app.locksVolume && p != p.workload.pods[0]
}

// dependencyFault returns the program's fault if the version relies on something external that isn't valid now,
// such as a database password. The old password is valid until revokedAt, and the new one from dependencyAt.
func (p *pod) dependencyFault(v version) (f fault, ok bool) {
	w := p.w
	if p.app != w.apps[0] {
		return fault{}, false // Only the first app has such a dependency.
	}
	switch {
	case v == oldVersion && w.now >= w.revokedAt:
		return fault{symptom: w.withoutDependency}, true
	case v != oldVersion && w.now < w.dependencyAt:
		return fault{symptom: w.withoutDependency, cause: missingDependency}, true
	}
	return fault{}, false
}

// isHarmedByChange reports whether the change under test is bad for the pod's program, or renames a key that its
// old image still needs. Only the first app reads that key.
func (p *pod) isHarmedByChange() bool {
	readsRenamedKey := p.w.change == renamed && p.app == p.w.apps[0]
	return p.app.harmed || (readsRenamedKey && p.set.image == plainImage)
}

// visibleSymptom returns how a symptom looks in an app of this kind.
func (k readerKind) visibleSymptom(s symptom) symptom {
	switch {
	case k == sidecar && (s.endsContainer() || s == freezes):
		return failsProbe // The sidecar runs on, and sees only the probe.
	case k == export && s == freezes:
		return failsProbe // The operator runs on, and sees only the probe.
	case k == export && s == refuses:
		return crashes // An export has no --check.
	case k.diesWithProgram() && s.endsContainer():
		return crashes // The reader can't report how the program ended.
	}
	return s
}

// diesWithProgram reports whether this kind of reader ends with its program, without a last report.
func (k readerKind) diesWithProgram() bool { return k == follow || k == script }

// at returns the symptom that a probe or the kubelet sees when the program has had its version for age seconds. For
// example, a crash with after = 20 is healthy up to age 19.
func (f fault) at(age int) symptom {
	switch {
	case age < f.after, f.symptom == servesErrors:
		return healthy
	case f.symptom != flaps:
		return f.symptom
	case age%30 >= 20:
		return failsProbe
	}
	return healthy
}

func (s symptom) endsContainer() bool { return s == crashes || s == exits || s == failsLiveness }

// exitCode returns the code with which a symptom ends the container.
func (s symptom) exitCode() int {
	switch s {
	case exits:
		return 0
	case failsLiveness:
		// This is 128 + SIGTERM, with which the kubelet stops the container.
		return 143
	default:
		return 1
	}
}

// runExitPattern ends a container if its baseline exit is due.
func (p *pod) runExitPattern() {
	a, now := p.app, p.w.now
	switch a.exitPattern {
	case crashesOnceAtStart:
		if a.initChecks {
			return // The init container has this crash instead; see runInit.
		}
		isFirstRun := p.main.up && p.main.exits == 0
		if isFirstRun && now > p.main.started {
			p.baselineExit(&p.main, 1)
		}
	case exitsWhenDone:
		if p.ready && now-p.main.started >= a.exitAfter {
			p.baselineExit(&p.main, 0)
		}
	case helperRestarts:
		if p.helper.up && now-p.helper.started >= a.exitAfter {
			p.baselineExit(&p.helper, 2)
		}
	case noExitPattern:
	}
}

// baselineExit ends a container as its exitPattern requires. That is not a failure, so a pod that was ready still
// counts as working (inBaselineExit) until it is ready again.
func (p *pod) baselineExit(c *container, code int) {
	p.inBaselineExit = p.inBaselineExit || p.ready
	p.recordBaselineExit()
	p.exit(c, code)
	// exit has cleared this flag. It stays clear for a failing pod, whose exits don't show what is normal.
	p.lastExitWasBaseline = !p.failing
}
