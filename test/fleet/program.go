package fleet

import "slices"

// version is the content of a document. Releases and ETags have its name.
type version int

const (
	noVersion version = iota
	oldVersion
	// newVersion is the change.
	newVersion
	// nextVersion is the change with a harmless second commit.
	nextVersion
	// mixedVersion is what a pod reads from two exports that hold different versions.
	mixedVersion
)

var versionNames = [...]string{"", "v1", "v2", "v3", "mixed"}

func (v version) String() string { return versionNames[v] }

func versionNamed(name string) version { return version(slices.Index(versionNames[:], name)) }

type image int

const (
	plainImage image = iota
	needsNewVersion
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
	// answersErrors stays ready. Only a check sees it.
	answersErrors symptom = "answers with errors"
)

// fault is what a program does some seconds after it got a version.
type fault struct {
	symptom symptom
	after   int
	// cause is set if the version isn't to blame.
	cause mishap
}

// habit is an exit that a program shows on every version.
type habit string

const (
	noHabit habit = ""
	// stumblesAtStart crashes once in each new pod, before it is ready.
	stumblesAtStart habit = "stumbles at its start"
	// exitsWhenDone is a worker that exits with 0 after each batch.
	exitsWhenDone habit = "exits when done"
	// helperRestarts has a second container that crashes again and again.
	helperRestarts habit = "its helper restarts"
)

// program is how an app's code behaves.
type program struct {
	// startup and drain are how long it takes to get ready, and to stop.
	startup, drain int
	// changed is set if the commits change its document, and victim if the new version is bad for it.
	changed, victim bool
	// blind is set if it never reads a changed file.
	blind bool
	// habitAfter is how long a container runs before a habit that repeats ends it.
	habit      habit
	habitAfter int
	// locksVolume is set if it crashes while an older pod runs.
	locksVolume bool
}

// faultOn returns what the pod's program would do with a version now.
func (p *pod) faultOn(v version) fault {
	f := p.ownFaultOn(v)
	if f.symptom != healthy {
		f.symptom = p.app.kind.shows(f.symptom)
	}
	return f
}

func (p *pod) ownFaultOn(v version) fault {
	w, a, image := p.w, p.app, p.set.image
	isFirstApp := a == w.apps[0]
	switch {
	case p.sick:
		return fault{symptom: failsProbe, cause: sickPod}
	case w.now < w.outageUntil:
		return fault{symptom: crashes, cause: outage}
	case image == brokenImage:
		return fault{symptom: crashes, cause: badImage}
	case v == mixedVersion, v == oldVersion && image == needsNewVersion, a.locksVolume && p != p.workload.pods[0]:
		return fault{symptom: crashes}
	case isFirstApp && v == oldVersion && w.now >= w.revokedAt:
		return fault{symptom: w.withoutDependency}
	case isFirstApp && v != oldVersion && w.now < w.dependencyAt:
		return fault{symptom: w.withoutDependency, cause: missingDependency}
	case v == newVersion && a.victim, v == newVersion && isFirstApp && w.change == renamed && image == plainImage:
		return w.fault
	}
	return fault{}
}

// shows returns how a symptom looks in an app of this kind.
func (k kind) shows(s symptom) symptom {
	switch {
	case k == sidecar && (s.endsContainer() || s == freezes), k == export && s == freezes:
		return failsProbe // The reader runs on, and sees only the probe.
	case (k == follow || k == script) && s.endsContainer(), k == export && s == refuses:
		return crashes
	}
	return s
}

// at returns the symptom that a probe or the kubelet sees when the program has had its version for some seconds.
func (f fault) at(age int) symptom {
	switch {
	case age < f.after, f.symptom == answersErrors:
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
		return 143
	default:
		return 1
	}
}

// followHabit ends the container whose habit is due.
func (p *pod) followHabit() {
	a, now := p.app, p.w.now
	switch {
	case a.habit == stumblesAtStart && !a.initChecks && p.main.exits == 0 && p.main.up && now > p.main.started:
		p.exitByHabit(&p.main, 1)
	case a.habit == exitsWhenDone && p.ready && now-p.main.started >= a.habitAfter:
		p.exitByHabit(&p.main, 0)
	case a.habit == helperRestarts && p.helper.up && now-p.helper.started >= a.habitAfter:
		p.exitByHabit(&p.helper, 2)
	}
}

func (p *pod) exitByHabit(c *container, code int) {
	p.resting = p.resting || p.ready
	p.noteHabit()
	p.exit(c, code)
	p.showsHabit = !p.failing
}
