package main

import "time"

const (
	// maxMargin is the largest margin of error at which a ratio needs no further rounds. For example, 2.0 ± 0.2
	// is just precise enough.
	maxMargin = 0.1
	// extraRoundsTimeout is the time after which a workload gets no further rounds.
	extraRoundsTimeout = 2 * time.Minute
)

// wantsRound reports whether a benchmark without turns should be measured once more. r holds the rounds so far, and
// took is their total time. Beyond p.rounds, rounds are added while the ratio of Conclave's result to the baseline's
// is too noisy.
func (p plan) wantsRound(bench benchmark, r result, took time.Duration) bool {
	done := len(r.Series[0].Rounds)
	switch {
	case done < p.rounds:
		return true
	case done >= p.maxRounds:
		return false
	// Extra rounds go on to an odd total, so that the median is the middle round.
	case done > p.rounds && done%2 == 0:
		return true
	case took > extraRoundsTimeout:
		return false
	}
	for _, one := range bench.rows(r) {
		if one.margin > maxMargin {
			return true
		}
	}
	return false
}
