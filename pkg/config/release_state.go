package config

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"strings"
)

// releaseOverheadBytes is what a release counts beside its entries and texts. It
// includes a namespace's overhead, because a release keeps its namespace alive.
const releaseOverheadBytes = 2048

// Release is what a prefix held at a revision. It is read-only, and doesn't
// depend on history.
type Release struct {
	Name, Prefix string
	// Revision is that of the content. CreateRevision made the release.
	Revision, CreateRevision uint64
	// TimeMillis and Author are those of CreateRevision.
	TimeMillis uint64
	Author     string
	// Layers, unless empty, are the only folders within Prefix that the release holds.
	Layers LayerList

	// content has only a name, live entries and their bytes.
	content *space
}

// Keys returns the number of keys in the release.
func (r *Release) Keys() int { return r.content.entries.Len() }

// Bytes returns what the release counts towards the quotas: a full copy. It shares
// values with the live keys, but only until they change or a snapshot is loaded.
func (r *Release) Bytes() int64 {
	return r.content.bytes + releaseOverheadBytes + int64(len(r.Name)+len(r.Prefix)+len(r.Author)+len(r.Layers))
}

// add appends an entry to a new release and reports whether the limits hold.
func (r *Release) add(key string, p packedEntry) bool {
	r.content.entries.Load(key, p)
	r.content.bytes += p.chargeBytes(key)
	return r.Keys() <= MaxRevisionChanges && r.content.bytes <= MaxRevisionBytes
}

func findRelease(releases []*Release, name string) *Release {
	for _, r := range releases {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// allReleases returns the releases, oldest first. A nil space has none.
func (s *space) allReleases() []*Release {
	if s == nil {
		return nil
	}
	return s.releases
}

// checkRevision is View.CheckRevisionIn for Apply.
func (s *State) checkRevision(namespace string, revision uint64) Result {
	view := View{Revision: s.revision, oldest: s.history.oldest, journal: s.history.journal}
	result := Result{Outcome: OutcomeApplied, Revision: s.revision}
	var pruned *PrunedError
	if err := view.checkFrom(s.history.floor(namespace), revision); errors.As(err, &pruned) {
		result.Outcome, result.Current = OutcomePruned, pruned.Oldest
	} else if err != nil {
		result.Outcome = OutcomeFutureRevision
	}
	return result
}

func (s *State) makeRelease(f *makeReleaseFields) Result {
	sp := s.space(f.Namespace)
	r := &Release{
		Name: f.Name, Prefix: f.Prefix, Layers: f.Layers, Revision: f.Revision, CreateRevision: s.revision + 1,
		TimeMillis: s.turn.stamp.TimeMillis, Author: s.turn.author, content: newSpace(f.Namespace),
	}
	setDefault(&r.Revision, s.revision)
	result := s.checkRevision(f.Namespace, r.Revision)
	switch {
	case findRelease(sp.allReleases(), f.Name) != nil:
		return Result{Outcome: OutcomeReleaseExists, Revision: s.revision}
	case result.Outcome != OutcomeApplied:
	case len(sp.allReleases()) >= ReleaseLimit(s.settings.FeatureLevel):
		result.Outcome = OutcomeTooMany
	case sp != nil && !s.fill(r, sp):
		result.Outcome = OutcomeTooLarge
	case r.Keys() == 0:
		result.Outcome = OutcomeNotFound
	default:
		result.Outcome = s.settings.admit(sp, s.bytes, r.Bytes())
	}
	if result.Outcome != OutcomeApplied {
		return result
	}
	for _, p := range r.content.entries.Scan {
		s.authors.retain(p.author())
	}
	return s.setReleases(sp, slices.Concat(sp.releases, []*Release{r}), r.Bytes())
}

// fill gives a release its entries. It reports false at a limit. Each key and each
// later change of it is a step, so the time doesn't depend on the size of history.
func (s *State) fill(r *Release, sp *space) bool {
	trees := []*entryTree{&sp.entries}
	if r.Revision < s.revision {
		trees = append(trees, &sp.deleted)
	}
	steps := 0
	for key := range r.coveredKeys(trees) {
		p, later := sp.last(&s.history.journal, key, s.revision), packedEntry(nil)
		for steps++; p != nil && p.modRevision() > r.Revision && steps <= maxChangeSteps; steps++ {
			p, later = s.history.journal.beforeHead(p), p
		}
		if steps > maxChangeSteps {
			return false
		}
		if later != nil {
			p = bytes.Clone(s.history.journal.before(later)) // It would keep its whole journal block in memory.
		}
		if p != nil && !p.deleted() && !r.add(key, p) {
			return false
		}
	}
	return true
}

// coveredKeys yields each key of the trees that lies within the release once, in byte order.
func (r *Release) coveredKeys(trees []*entryTree) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, prefix := range slices.Sorted(slices.Values(r.prefixes())) {
			for key := range unionOfKeys(prefix, "", trees...) {
				if !yield(key) {
					return
				}
			}
		}
	}
}

func (s *State) deleteRelease(f *deleteReleaseFields) Result {
	sp := s.space(f.Namespace)
	r := findRelease(sp.allReleases(), f.Name)
	if r == nil || !strings.HasPrefix(r.Prefix, f.Within) {
		return Result{Outcome: OutcomeNoRelease, Revision: s.revision}
	}
	if sp.serves(r.Name) {
		return Result{Outcome: OutcomeReleaseInUse, Revision: s.revision}
	}
	for _, p := range r.content.entries.Scan {
		s.authors.release(p.author())
	}
	at := slices.Index(sp.releases, r)
	return s.setReleases(sp, slices.Concat(sp.releases[:at], sp.releases[at+1:]), -r.Bytes())
}

// setReleases replaces a namespace's releases as one revision.
func (s *State) setReleases(sp *space, releases []*Release, growth int64) Result {
	s.mark()
	s.open(sp.name).releases = releases
	sp.bytes += growth
	s.bytes += growth
	s.release(sp)
	return Result{Outcome: OutcomeApplied, Revision: s.revision}
}
