package machine

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// checkRevision is View.CheckRevisionIn for Apply.
func (m *Machine) checkRevision(namespace string, revision uint64) model.Result {
	result := model.Result{Outcome: model.OutcomeApplied, Revision: m.revision}
	var pruned *model.PrunedError
	err := m.history.Journal.CheckReadable(m.history.Oldest, m.revision, m.history.Floor(namespace), revision)
	if errors.As(err, &pruned) {
		result.Outcome, result.Current = model.OutcomePruned, pruned.Oldest
	} else if err != nil {
		result.Outcome = model.OutcomeFutureRevision
	}
	return result
}

func (m *Machine) makeRelease(f *logcmd.MakeRelease) model.Result {
	sp := m.space(f.Namespace)
	r := mvcc.NewRelease(f.Namespace, mvcc.Release{
		Name: f.Name, Prefix: f.Prefix, Layers: f.Layers, Revision: f.Revision, CreateRevision: m.revision + 1,
		TimeMillis: m.turn.stamp.TimeMillis, Author: m.turn.Author,
	})
	model.SetDefault(&r.Revision, m.revision)
	result := m.checkRevision(f.Namespace, r.Revision)
	switch {
	case mvcc.FindRelease(sp.AllReleases(), f.Name) != nil:
		return model.Result{Outcome: model.OutcomeReleaseExists, Revision: m.revision}
	case result.Outcome != model.OutcomeApplied:
	case len(sp.AllReleases()) >= model.ReleaseLimit(m.settings.FeatureLevel):
		result.Outcome = model.OutcomeTooMany
	case sp != nil && !m.fill(r, sp):
		result.Outcome = model.OutcomeTooLarge
	case r.Keys() == 0:
		result.Outcome = model.OutcomeNotFound
	default:
		result.Outcome = mvcc.CheckQuota(&m.settings, sp, m.bytes, r.Bytes())
	}
	if result.Outcome != model.OutcomeApplied {
		return result
	}
	for _, p := range mvcc.ReleaseContent(r).Entries.Scan {
		m.authors.Retain(p.Author())
	}
	return m.setReleases(sp, slices.Concat(sp.Releases, []*mvcc.Release{r}), r.Bytes())
}

// fill gives a release its entries. It reports false at a limit. Each key and each
// later change of it is a step, so the time doesn't depend on the size of history.
func (m *Machine) fill(r *mvcc.Release, sp *mvcc.Namespace) bool {
	trees := []*mvcc.EntryTree{&sp.Entries}
	if r.Revision < m.revision {
		trees = append(trees, &sp.Tombstones)
	}
	steps := 0
	for key := range mvcc.CoveredKeys(r, trees) {
		p, later := sp.LastVersion(&m.history.Journal, key, m.revision), mvcc.PackedEntry(nil)
		for steps++; p != nil && p.ModRevision() > r.Revision && steps <= model.MaxChangeSteps; steps++ {
			p, later = m.history.Journal.BeforeHead(p), p
		}
		if steps > model.MaxChangeSteps {
			return false
		}
		if later != nil {
			p = bytes.Clone(m.history.Journal.Before(later)) // It would keep its whole journal block in memory.
		}
		if p != nil && !p.Deleted() && !mvcc.AddToRelease(r, key, p) {
			return false
		}
	}
	return true
}

func (m *Machine) deleteRelease(f *logcmd.DeleteRelease) model.Result {
	sp := m.space(f.Namespace)
	r := mvcc.FindRelease(sp.AllReleases(), f.Name)
	if r == nil || !strings.HasPrefix(r.Prefix, f.Within) {
		return model.Result{Outcome: model.OutcomeNoRelease, Revision: m.revision}
	}
	if sp.Serves(r.Name) {
		return model.Result{Outcome: model.OutcomeReleaseInUse, Revision: m.revision}
	}
	for _, p := range mvcc.ReleaseContent(r).Entries.Scan {
		m.authors.Release(p.Author())
	}
	at := slices.Index(sp.Releases, r)
	return m.setReleases(sp, slices.Concat(sp.Releases[:at], sp.Releases[at+1:]), -r.Bytes())
}

// setReleases replaces a namespace's releases as one revision.
func (m *Machine) setReleases(sp *mvcc.Namespace, releases []*mvcc.Release, growth int64) model.Result {
	m.mark()
	m.open(sp.Name).Releases = releases
	sp.Bytes += growth
	m.bytes += growth
	m.release(sp)
	return model.Result{Outcome: model.OutcomeApplied, Revision: m.revision}
}
