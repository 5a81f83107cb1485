package lint

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file bounds the keys that a field check lists, and the memory that it takes.

const (
	// warningBudget is how long the response to a write waits for its warnings. The write is already applied, and a
	// client that receives nothing would send it again, or report its outcome as unknown. A parser can't be interrupted,
	// so the file that is being parsed is finished.
	warningBudget = 500 * time.Millisecond
	// maxFieldKeys limits the keys that one check lists, whether the caller may read them or not.
	maxFieldKeys = 10_000
	// maxFieldBytes limits each file that is checked, because a parser can't be interrupted.
	maxFieldBytes = 128 << 10
	// maxKeptBytes limits the lists of documents and pairs that one check builds. That is about 35,000 documents, more
	// than a member checks within warningBudget.
	maxKeptBytes = 16 << 20
	// keptBytesStep is the size of each reservation for those lists. The first MiB needs no reservation.
	keptBytesStep = 1 << 20
)

// checkMemory counts the memory of one field check against the member's.
type checkMemory struct {
	// member is nil if the member has no memory limit.
	member document.Reserve
	// wasRefused is set once the member has refused a reservation. The merges of package layered hide that error.
	wasRefused bool
	// kept is the size of the lists, and releases has a function for each step that is reserved for them.
	kept     int
	releases []func()
}

// reserve is a document.Reserve. A denied reservation takes time, so the check makes no request after it.
func (m *checkMemory) reserve(bytes int64) (func(), error) {
	switch {
	case m.member == nil:
		return func() {}, nil
	case m.wasRefused:
		return nil, config.ErrOverloaded
	}
	release, err := m.member(bytes)
	m.wasRefused = err != nil
	return release, err
}

// keep reports whether the check may keep some more bytes until release.
func (m *checkMemory) keep(bytes int) bool {
	m.kept += bytes
	for !m.isOverLimit() && len(m.releases) < m.kept/keptBytesStep {
		release, err := m.reserve(keptBytesStep)
		if err != nil {
			return false
		}
		m.releases = append(m.releases, release)
	}
	return !m.isOverLimit()
}

func (m *checkMemory) isOverLimit() bool { return m.kept > maxKeptBytes }

func (m *checkMemory) release() {
	for _, release := range m.releases {
		release()
	}
}

// readableKeys is the layered.KeySet of a write: the changed keys, and the stored keys that the caller may read. It
// ignores the view's errors, so its revision must exist.
type readableKeys struct {
	Check
	revision uint64
	changed  layered.SortedKeys
	// listed has the keys of each folder that was scanned, and visited counts the distinct keys that the scans have
	// met.
	listed  map[string]layered.SortedKeys
	visited int
}

func (c Check) newReadableKeys(revision uint64, changed []string) *readableKeys {
	return &readableKeys{Check: c, revision: revision, changed: changed, listed: map[string]layered.SortedKeys{}}
}

func (r *readableKeys) isOverLimit() bool { return r.visited > maxFieldKeys }

func (r *readableKeys) Has(key string) bool {
	stored, _ := r.View.GetAt(r.Namespace, key, r.revision)
	return r.changed.Has(key) || (stored != nil && r.mayRead(key))
}

// HasUnder also counts a key that the caller may not read. That only adds documents without a base, which cause no
// warning.
func (r *readableKeys) HasUnder(folder string) bool {
	stored, _ := r.View.References(r.Namespace, folder, r.revision)
	for range stored {
		return true
	}
	return r.changed.HasUnder(folder)
}

// listingAround returns the keys of a listed folder that contains a key or folder.
func (r *readableKeys) listingAround(name string) (keys layered.SortedKeys, isListed bool) {
	for end := 0; end <= len(name) && !isListed; end++ {
		if end == 0 || name[end-1] == '/' {
			keys, isListed = r.listed[name[:end]]
		}
	}
	return keys, isListed
}

// Under returns nil once the check has visited maxFieldKeys.
func (r *readableKeys) Under(folder string) []string {
	if keys, isListed := r.listingAround(folder); isListed {
		return keys.Under(folder)
	}
	keys := slices.Clone(r.changed.Under(folder))
	mayReadAll := r.Caller.MayReadAll(r.Namespace, folder)
	stored, _ := r.View.Scan(r.Namespace, folder, r.revision)
	for entry := range stored {
		if _, isCounted := r.listingAround(entry.Key); !isCounted {
			r.visited++
		}
		if r.isOverLimit() {
			return nil
		}
		if !r.changed.Has(entry.Key) && (mayReadAll || r.mayRead(entry.Key)) {
			keys = append(keys, entry.Key)
		}
	}
	slices.Sort(keys)
	r.listed[folder] = keys
	return keys
}
