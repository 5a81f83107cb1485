package decision

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const (
	// beforeStart is the Rollout of a preflight's round.
	beforeStart = 0
	// allReaders takes the place of a reader's name if the query's series name none.
	allReaders = ""
)

// Round is one run of all checks. It is read-only once finished.
type Round struct {
	// Rollout is the rollout's ID, or 0 in a preflight.
	Rollout uint64
	Step    int
	Readers []string
	Checks  []v1.ChannelCheck
	Began   time.Time
	// Timeout limits the queries, and how long after Began their answers count.
	Timeout time.Duration
	// Baseline is a time before any reader had the candidate. It is zero in a preflight.
	Baseline time.Time
	// Posted is set once the leader knows the results.
	Posted bool

	// patience is how long a reader's first passing sample may take.
	patience time.Duration
	// bakeBegun is set once the step's bake has begun.
	bakeBegun bool
	joined    map[string]joining
	// results has an entry for each check, once the round is finished.
	results []result
}

// joining says when the operator first saw a reader with the candidate.
type joining struct {
	at time.Time
	// inBakeOfStep is the step whose bake had begun before that, or 0.
	inBakeOfStep int
}

// Answer is what Prometheus says to one query. In its lists, "" stands for all readers together.
type Answer struct {
	// Problem says why the answer is no verdict.
	Problem string
	// BadSample is set if the problem is a sample other than 0 or 1. The candidate may cause that.
	BadSample bool
	// Lacking are the readers without a sample, and Failing those whose sample is 0.
	// FailedBefore are those whose sample was 0 at Round.Baseline.
	Lacking, Failing, FailedBefore []string
}

// result is what one check found in one round.
type result struct {
	check  string
	answer Answer
	// failure says why the check failed, and awaits what it still needs. Both may be empty.
	failure, awaits string
	// conclusive is set if the failure is evidence against the candidate.
	conclusive bool
	// failuresInARow includes this round.
	failuresInARow int
}

type verdict int

const (
	// checkPasses: every sample that is needed is 1.
	checkPasses verdict = iota
	// checkWaits: a reader still has time for its first passing sample.
	checkWaits
	// checkFails: a sample isn't 1, or a reader's time is up.
	checkFails
	// checkCannotRun: Prometheus is down, or refuses the query. That is no evidence.
	checkCannotRun
)

func (r result) verdict() verdict {
	switch {
	case r.failure != "":
		return checkFails
	case r.answer.Problem != "":
		return checkCannotRun
	case r.awaits != "":
		return checkWaits
	}
	return checkPasses
}

// isAbout reports whether the round, which may be nil, ran these checks for this rollout.
func (r *Round) isAbout(rollout uint64, checks []v1.ChannelCheck) bool {
	return r != nil && r.Rollout == rollout && slices.Equal(r.Checks, checks)
}

func (r *Round) passed() bool {
	for _, result := range r.results {
		if result.verdict() != checkPasses {
			return false
		}
	}
	return true
}

func (r *Round) couldNotRun() bool {
	return slices.ContainsFunc(r.results, func(one result) bool { return one.verdict() == checkCannotRun })
}

// Finish turns one answer for each check into its result. before is the round before, or nil.
func (r *Round) Finish(answers []Answer, before *Round) {
	for i, answer := range answers {
		result := r.assess(r.Checks[i].Name, answer)
		if result.verdict() == checkFails {
			result.failure = oneLine(result.failure)
			result.failuresInARow = 1
			if before.isAbout(r.Rollout, r.Checks) {
				result.failuresInARow += before.results[i].failuresInARow
			}
		}
		r.results = append(r.results, result)
	}
}

// assess gives a reader time for its first sample. It also gives time to a reader that failed
// before the rollout: a query's window keeps the old errors after their fix has arrived.
// Only a 0 that is new is conclusive.
func (r *Round) assess(check string, answer Answer) result {
	found := result{check: check, answer: answer}
	if answer.BadSample {
		found.failure = answer.Problem
	}
	for _, name := range answer.Failing {
		if !slices.Contains(answer.FailedBefore, name) {
			found.failure = "the query returned 0" + forReader(name)
			found.conclusive = true
			return found
		}
		if r.isOverdue(name) {
			found.failure = "the query returned 0" + forReader(name)
		}
		found.awaits = "a result of 1" + forReader(name) + ", as it was 0 before the rollout"
	}
	for _, name := range answer.Lacking {
		switch {
		case r.isOverdue(name):
			found.failure = fmt.Sprintf("the query returned no data%s within %v", forReader(name), r.patience)
		case r.joined[name].inBakeOfStep == r.Step:
			// A reader that joined during the bake doesn't hold up that step.
		default:
			found.awaits = "the first data" + forReader(name)
		}
	}
	return found
}

// isOverdue reports whether a reader has had its time for a passing sample.
func (r *Round) isOverdue(reader string) bool {
	return r.Began.Sub(r.joined[reader].at) >= r.patience
}

func forReader(name string) string {
	if name == allReaders {
		return ""
	}
	return " for reader " + name
}

// oneLine makes a text fit for a withdrawal's reason.
func oneLine(text string) string {
	const maxBytes = 300
	text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}
