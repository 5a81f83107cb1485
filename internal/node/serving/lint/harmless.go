package lint

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// A large change may need more time than one request has. So a member remembers the merges that had no harm, and each
// retry gets further. That also saves checking a merge again for its dry run, its write and its rollout.

// maxHarmless limits each generation of harmlessMerges, to about 1 MiB.
const maxHarmless = 30_000

// mergeID is a digest of everything that decides whether a merge has a harm.
type mergeID [16]byte

func (c Check) idOf(m layered.Merge, schemaKeys []string) mergeID {
	hash := sha256.New()
	// A hash never fails.
	_, _ = fmt.Fprintf(hash, "%q %d %d %q %t %t %t", c.Namespace, c.View.Generation(), c.View.SchemaRevision(c.Namespace),
		schemaKeys, m.IsGuess, m.IsPair, m.HidesBase)
	if m.IsPair { // Its layers name its profiles.
		_, _ = fmt.Fprintf(hash, "%q", m.Layers)
	}
	for i, sources := range [][]document.Part{m.Before, m.After} {
		for _, source := range sources {
			_, _ = fmt.Fprintf(hash, "%d %q %q %t %d ", i, source.Key, source.MediaType, c.Templates.Match(source.Key),
				len(source.Value))
			hash.Write(source.Value)
		}
	}
	return mergeID(hash.Sum(nil))
}

// harmlessMerges is a set that forgets its older half when it is full.
type harmlessMerges struct {
	mu           sync.Mutex
	newer, older map[mergeID]struct{}
}

func (s *harmlessMerges) has(id mergeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, isNewer := s.newer[id]
	_, isOlder := s.older[id]
	return isNewer || isOlder
}

func (s *harmlessMerges) add(id mergeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || len(s.newer) == maxHarmless {
		s.older, s.newer = s.newer, map[mergeID]struct{}{}
	}
	s.newer[id] = struct{}{}
}
