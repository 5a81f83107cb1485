package trial

import "testing"

// In these rows, the edit is at second 0. The trial pod is ready at second 2, so the update begins at second 63.

func TestDecideEditPasses(t *testing.T) {
	good := readyFrom(65)
	updatesWell := updated(good, good, good)
	becomesStable := func(s *fixture) { s.export().Stable = "edited" }
	checkRows(t, steps{edit}, []row{
		{"an edit gets a trial without a rollout", steps{until(5)},
			"phase=Trial & trialPods=1 & edit=running & tests it without a rollout"},
		{"the update of an edit waits for the trial's bake", steps{until(62)}, "phase=Trial"},
		{"the update of an edit follows the trial's bake", steps{until(63)}, "phase=Updating & edit=running"},
		{"an edit hasn't passed during its last bake", steps{updatesWell, until(124)}, "phase=Updated & edit=baking"},
		{"an edit passes after its last bake", steps{updatesWell, until(125)}, "phase=Updated & edit=passed"},
		{"a crash restarts the last bake of an edit",
			steps{updated(good.crashesAndRecoversAt(100), good, good), until(160)}, "edit=baking"},
		{"a starting pod delays the end of an edit's last bake",
			steps{updatesWell, until(119), updated(good, good, good, hangsFrom(120)), until(130)}, "edit=baking"},
		{"a starting pod doesn't restart an edit's last bake",
			steps{updatesWell, until(80), updated(good, good, good, readyFrom(90)), until(125)}, "edit=passed"},
		{"an edit that has become stable leaves no state", steps{updatesWell, until(125), becomesStable, until(126)},
			"phase=; & edit=none & trialPods=0"},
		{"an edit without a trial waits for a rollout to start", steps{noTrial, until(19)},
			"phase=Trial & waits for 20s"},
		{"an edit without a trial is delivered if no rollout starts", steps{noTrial, until(20)}, "phase=Updating"},
	})
}

func TestDecideEditIsRejected(t *testing.T) {
	crashes := tried(readyFrom(2).diesAt(15))
	dead := neverReady.diesAt(64)
	editAgain := func(s *fixture) { s.in.Wanted[0].Digest = "edited again" }
	checkRows(t, steps{edit}, []row{
		{"a failed trial pod rejects an edit", steps{crashes, until(15)},
			"phase=Rejected & trialPods=0 & edit=rejected & editCause=evidence & ContentRejected"},
		{"a failed update rejects an edit", steps{updated(dead, dead), until(70)},
			"phase=Rejected & edit=rejected & the pods stay on the old content"},
		{"two crashes in the last bake reject an edit",
			steps{updated(readyFrom(65).diesAt(90), readyFrom(65).diesAt(90), readyFrom(65)), until(90)},
			"phase=Rejected & edit=rejected"},
		{"an edit that evidence rejected gets no scheduled retry", steps{crashes, until(1000)},
			"edit=rejected & editRetries=0 & !next try"},
		{"a second edit drops the rejection of the first",
			steps{crashes, until(20), editAgain, tried(readyFrom(22)), until(25)},
			"phase=Trial & edit=running & editCause=; & !ContentRejected"},
	})
}

func TestDecideEditIsRetried(t *testing.T) {
	neverWorks := tried(neverReady.diesAt(3))
	newTemplate := func(s *fixture) { s.workload().DeclaredTemplate = "another image" }
	good := readyFrom(128)
	checkRows(t, steps{edit}, []row{
		{"an edit whose pod never worked waits a minute for its retry", steps{neverWorks, until(62)},
			"edit=rejected & editRetries=0 & The next try is due"},
		{"an edit whose pod never worked is retried after a minute", steps{neverWorks, until(63)},
			"phase=Trial & edit=running & editRetries=1 & ContentRejected: The export tries the new content again"},
		{"the retry of an edit can pass",
			steps{neverWorks, until(10), tried(readyFrom(65)), updated(good, good, good), until(188)},
			"edit=passed & editRetries=1 & !ContentRejected"},
		{"an edit gets at most three scheduled retries", steps{neverWorks, until(2000)},
			"edit=rejected & editRetries=3 & !next try"},
		{"a new template retries an edit at once",
			steps{tried(readyFrom(2).diesAt(15)), until(20), newTemplate, until(21)}, "phase=Trial & editRetries=1"},
	})
}

func TestDecideRolloutTakesOverEdit(t *testing.T) {
	rollout := func(s *fixture) {
		commit(s)
		s.export().Reply.Release = "r2"
	}
	good := readyFrom(65)
	checkRows(t, steps{edit}, []row{
		{"a rollout takes over from the trial of an edit", steps{until(30), rollout, until(31)},
			"phase=Trial & edit=suspended & release r2"},
		{"an edit is tried again after the rollout's withdrawal",
			steps{until(30), rollout, until(40), noCandidate, until(41)}, "phase=Trial & edit=running & release r1"},
		{"a rollout waits for the update of an edit", steps{updated(good, good, good), until(70), rollout, until(80)},
			"phase=Updated & edit=baking & release r1"},
		{"a rollout takes over from the blocked update of an edit",
			steps{updated(lacking(Node)), until(70), rollout, until(120)}, "edit=suspended & !release r1"},
		{"a rollout hides the rejection of an edit",
			steps{tried(readyFrom(2).diesAt(15)), until(20), tried(readyFrom(22)), rollout, until(25)},
			"phase=Trial & edit=rejected & Release r2 is on trial & !ContentRejected"},
	})
}
