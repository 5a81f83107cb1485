package decision

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// MaxReaders limits the readers that a preflight asks about.
const MaxReaders = 100

// startAfterPreflight starts a rollout once Prometheus has evaluated each query, with data for the
// stable release's readers. Otherwise a typing error or an outage would stop a good change halfway.
func (o *Observed) startAfterPreflight(n *Next) {
	if !o.HasPrometheus {
		n.Why = because(v1.ReasonChecksUnavailable,
			"No rollout starts, because the operator has no Prometheus. Set the chart value prometheus.url, or remove spec.checks.")
		return
	}
	last := o.lastRound(beforeStart)
	fresh := last != nil && last.Began.After(o.Keys.Changed) && !o.hasExpired(last)
	if !fresh {
		n.Query = o.newRound(o.workingReaders())
	}
	obstacle := preflightObstacle(last)
	switch {
	case obstacle.Reason != "":
		n.Why = obstacle // It stays until the next round has finished.
	case !fresh:
		n.Why = progressing("The operator is trying the checks.")
	default:
		n.Warnings = append(n.Warnings, preflightWarnings(last)...)
		start(n)
	}
}

// workingReaders names the readers that work on the stable release. An export stands for its pods.
func (o *Observed) workingReaders() (names []string) {
	for _, reader := range o.Readers.Readers {
		if reader.State != store.ReaderAccepted || reader.Candidate || reader.FailsOnStable {
			continue
		}
		names = append(names, reader.Pods...)
		if reader.Kind != store.KindExport {
			names = append(names, reader.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), MaxReaders)]
}

// preflightObstacle returns why a round, which may be nil, allows no start. Otherwise it returns the zero value.
func preflightObstacle(round *Round) Why {
	if round == nil {
		return Why{}
	}
	for _, result := range round.results {
		if result.answer.Problem != "" {
			return because(v1.ReasonChecksUnavailable, "No rollout starts, because check %s can't run: %s.", result.check, oneLine(result.answer.Problem))
		}
		if len(round.Readers) > 0 && slices.Contains(result.answer.Lacking, allReaders) {
			return because(v1.ReasonChecksUnavailable, "No rollout starts, because check %s has no data for the readers %s. Check that Prometheus scrapes them, "+
				"that the query's labels match, and that its window spans three scrapes, as [3m] does at the default interval.", result.check, some(round.Readers))
		}
	}
	return Why{}
}

// preflightWarnings names the checks that work, but are unlikely to pass.
func preflightWarnings(round *Round) (warnings []Why) {
	if len(round.Readers) == 0 {
		return nil
	}
	for _, result := range round.results {
		failing, lacking := result.answer.Failing, result.answer.Lacking
		switch {
		case len(failing) > 0:
			warnings = append(warnings, because("CheckFailsAlready",
				"Check %s returns 0%s before the rollout, so it passes only if the change is the fix.", result.check, forReader(failing[0])))
		case len(lacking) > 0:
			warnings = append(warnings, because("CheckLacksReaders",
				"Check %s has no data for the readers %s. It can't pass while one of them has the candidate and no data.", result.check, some(lacking)))
		}
	}
	return warnings
}
