package decision

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A check is a Prometheus query that returns 1 for a healthy reader and 0 for a failing one, and a round runs
// each check once. The preflight is a round before a rollout starts, about the readers of the stable release.

// MaxReaders limits the readers in a preflight.
const MaxReaders = 100

// startAfterPreflight starts a rollout once Prometheus has evaluated each query, with data for the
// stable release's readers. Otherwise a typing error or an outage would stop a good change halfway.
func (o *Observed) startAfterPreflight(n *Next) {
	if !o.HasPrometheus {
		n.Ready = reasonf(v1.ReasonChecksUnavailable,
			"No rollout starts, because the operator has no Prometheus. Set the chart value prometheus.url, or remove spec.checks.")
		return
	}
	last := o.lastRound(beforeStart)
	// A round counts only if it began after the last change of the keys to roll out, and is recent.
	fresh := last != nil && last.Began.After(o.Keys.Changed) && !o.hasExpired(last)
	if !fresh {
		n.Query = o.newRound(o.workingReaders())
	}
	blocker := preflightBlocker(last)
	switch {
	case blocker.Reason != "":
		n.Ready = blocker // Even an old round's problem stays in Ready until the next round has finished.
	case !fresh:
		n.Ready = progressing("The operator is trying the checks.")
	default:
		n.Warnings = append(n.Warnings, preflightWarnings(last)...)
		chooseStart(n)
	}
}

// workingReaders names up to MaxReaders readers that work on the stable release. For an export, it names the
// pods.
func (o *Observed) workingReaders() (names []string) {
	for _, reader := range o.Readers.Readers {
		if reader.State != store.ReaderAccepted || reader.Candidate || reader.FailsOnStable {
			continue
		}
		names = append(names, reader.Pods...)
		if reader.Kind != store.KindExport && reader.Kind != store.KindImporter {
			names = append(names, reader.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), MaxReaders)]
}

// preflightBlocker returns why a round's results prevent the start, or the zero value. round may be nil.
func preflightBlocker(round *Round) ConditionReason {
	if round == nil {
		return ConditionReason{}
	}
	for _, result := range round.results {
		if result.query.Problem != "" {
			return reasonf(v1.ReasonChecksUnavailable, "No rollout starts, because check %s can't run: %s.",
				result.check, oneLine(result.query.Problem))
		}
		// Lacking holds allReaders if the query returned no sample at all. Without readers, that is expected.
		if len(round.Readers) > 0 && slices.Contains(result.query.Lacking, allReaders) {
			return reasonf(v1.ReasonChecksUnavailable, "No rollout starts, because check %s has no data for the readers %s. Check that Prometheus scrapes them, "+
				"that the query's labels match, and that its window spans three scrapes, as [3m] does at the default interval.",
				result.check, quoteSome(round.Readers))
		}
	}
	return ConditionReason{}
}

// preflightWarnings names the checks that work, but are unlikely to pass.
func preflightWarnings(round *Round) (warnings []ConditionReason) {
	if len(round.Readers) == 0 {
		return nil
	}
	for _, result := range round.results {
		failing, lacking := result.query.Failing, result.query.Lacking
		switch {
		case len(failing) > 0:
			warnings = append(warnings, reasonf("CheckFailsAlready",
				"Check %s returns 0%s before the rollout, so it passes only if the change is the fix.",
				result.check, forReader(failing[0])))
		case len(lacking) > 0:
			warnings = append(warnings, reasonf("CheckLacksReaders",
				"Check %s has no data for the readers %s. It can't pass while one of them has the candidate and no data.",
				result.check, quoteSome(lacking)))
		}
	}
	return warnings
}
