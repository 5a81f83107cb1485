package decision

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A check is a Prometheus query about the readers that have the candidate, the release being rolled out. Each
// sample must be 1 (healthy) or 0 (failing). This file turns the samples into a verdict on each check. A bake is
// the waiting time at the end of a rollout's step.

const (
	// beforeStart is Round.Rollout in a preflight, the test run of the checks before a rollout.
	beforeStart = 0
	// allReaders is used as the reader's name if the query's series name no reader.
	allReaders = ""
)

// Round is one run of all Prometheus checks of a channel. It is read-only once finished.
type Round struct {
	// Rollout is the rollout's ID, or 0 in a preflight.
	Rollout uint64
	Step    int
	Readers []string
	Checks  []v1.ChannelCheck
	Began   time.Time
	// Timeout limits the queries, and how long after Began their results count.
	Timeout time.Duration
	// Baseline is a time before any reader had the candidate. It is zero in a preflight.
	Baseline time.Time
	// Posted is set once the leader knows the results.
	Posted bool

	// sampleTimeout is how long a reader's first passing sample may take.
	sampleTimeout time.Duration
	// bakeBegun is set once the step's bake has begun.
	bakeBegun bool
	// joined holds each reader's joinTime, by name.
	joined map[string]joinTime
	// results has an entry for each check, once the round is finished.
	results []checkResult
}

// joinTime says when the operator first saw a reader with the candidate.
type joinTime struct {
	at time.Time
	// inBakeOfStep is the step whose bake had begun before that, or 0.
	inBakeOfStep int
}

// QueryResult is the outcome of one Prometheus query. In its lists, "" stands for all readers together.
type QueryResult struct {
	// Problem says why the query gave no usable result.
	Problem string
	// BadSample is set if the problem is a sample other than 0 or 1. The candidate may cause that.
	BadSample bool
	// Lacking names the readers without a sample, Failing the readers whose sample is 0, and FailedBefore the
	// readers whose sample was 0 at Round.Baseline.
	Lacking, Failing, FailedBefore []string
}

// checkResult is the outcome of one check in one round.
type checkResult struct {
	check string
	query QueryResult
	// failure says why the check failed, and awaits what it still needs. Both may be empty.
	failure, awaits string
	// conclusive is set if the failure is evidence against the candidate.
	conclusive bool
	// failuresInARow counts the consecutive rounds in which the check failed, up to this one.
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
	// checkCannotRun: Prometheus is down, or refuses the query. That says nothing about the candidate.
	checkCannotRun
)

func (r checkResult) verdict() verdict {
	switch {
	case r.failure != "":
		return checkFails
	case r.query.Problem != "":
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

func (r *Round) allChecksPassed() bool {
	for _, result := range r.results {
		if result.verdict() != checkPasses {
			return false
		}
	}
	return true
}

func (r *Round) couldNotRun() bool {
	return slices.ContainsFunc(r.results, func(one checkResult) bool { return one.verdict() == checkCannotRun })
}

// Finish evaluates the round, given a query result for each check, in order. previous is the round before, or
// nil.
func (r *Round) Finish(queries []QueryResult, previous *Round) {
	for i, query := range queries {
		result := r.evaluateCheck(r.Checks[i].Name, query)
		if result.verdict() == checkFails {
			result.failure = oneLine(result.failure)
			result.failuresInARow = 1
			if previous.isAbout(r.Rollout, r.Checks) {
				result.failuresInARow += previous.results[i].failuresInARow
			}
		}
		r.results = append(r.results, result)
	}
}

// evaluateCheck turns a query's result into a check's result:
//
//   - A sample of 0 that wasn't 0 before the rollout fails the check at once. Only this failure is conclusive.
//   - A sample that was already 0 has sampleTimeout to become 1. The candidate may be the fix, but the query's
//     window still includes the old errors.
//   - A reader without a sample has sampleTimeout to get one.
//
// The operator asks Prometheus for a check's result at the rollout's start, so it needs no memory across restarts
// to tell new errors from old ones.
func (r *Round) evaluateCheck(check string, query QueryResult) checkResult {
	result := checkResult{check: check, query: query}
	if query.BadSample {
		result.failure = query.Problem
	}
	for _, name := range query.Failing {
		if !slices.Contains(query.FailedBefore, name) {
			result.failure = "the query returned 0" + forReader(name)
			result.conclusive = true
			return result
		}
		if r.isOverdue(name) {
			result.failure = "the query returned 0" + forReader(name)
		}
		result.awaits = "a result of 1" + forReader(name) + ", as it was 0 before the rollout"
	}
	for _, name := range query.Lacking {
		switch {
		case r.isOverdue(name):
			result.failure = fmt.Sprintf("the query returned no data%s within %v", forReader(name), r.sampleTimeout)
		case r.joined[name].inBakeOfStep == r.Step:
			// A reader that joined during the bake doesn't hold up that step.
		default:
			result.awaits = "the first data" + forReader(name)
		}
	}
	return result
}

// isOverdue reports whether a reader's sampleTimeout has run out.
func (r *Round) isOverdue(reader string) bool {
	return r.Began.Sub(r.joined[reader].at) >= r.sampleTimeout
}

func forReader(name string) string {
	if name == allReaders {
		return ""
	}
	return " for reader " + name
}

// oneLine truncates a text and replaces its control characters, for use in a withdrawal's reason.
func oneLine(text string) string {
	const maxBytes = 300
	text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}
