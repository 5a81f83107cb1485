package cluster

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file simulates releases. A release is a named, immutable copy of the keys under a prefix, which stays
// readable after the history was pruned. Clients create and delete releases at random, and each node's releases
// must match the model, the simulator's reference store.

// These kinds create and delete the release named in Key. Value is its prefix. The linearizability check omits
// them.
const (
	kindMakeRelease   history.Kind = "make release"
	kindDeleteRelease history.Kind = "delete release"
)

// release is a release in the model. made and deleted are the revisions that created and deleted it. deleted is
// 0 while the release exists.
type release struct {
	name, prefix, author string
	made, deleted        uint64
	content              map[string]change
}

// needsFeatureLevel reports whether a store accepts a kind of request only after its feature level was raised
// above 1.
func needsFeatureLevel(kind history.Kind) bool {
	return kind == kindAccess || kind == kindMakeRelease || kind == kindDeleteRelease || kind == kindSetChannel ||
		kind == kindPurge || kind == kindFlood
}

// drawRelease returns a random request that creates or deletes a release, or changes a channel (a named pointer
// to a release).
func (c *client) drawRelease() *request {
	random := c.w.random
	if random.IntN(3) == 0 {
		return c.drawChannel()
	}
	return &request{Operation: history.Operation{
		Worker: c.number, Kind: pick(random, kindMakeRelease, kindMakeRelease, kindDeleteRelease),
		Key: fmt.Sprint("r", random.IntN(4)), Value: pick(random, "", c.key()),
	}}
}

func (r *request) writeRelease(ctx context.Context, s *config.Store) (config.Result, error) {
	if r.Kind == kindMakeRelease {
		return s.MakeRelease(ctx, config.MakeRelease{Namespace: namespace, Name: r.Key, Prefix: r.Value})
	}
	return s.DeleteRelease(ctx, config.DeleteRelease{Namespace: namespace, Name: r.Key, Within: r.Value})
}

// releasesAt returns the releases that exist at a revision, by name.
func (m *model) releasesAt(revision uint64) map[string]*release {
	found := map[string]*release{}
	for _, r := range m.releases {
		if r.made <= revision && (r.deleted == 0 || r.deleted > revision) {
			found[r.name] = r
		}
	}
	return found
}

// makeRelease copies the keys under the prefix r.Value into a new release. The name must be free, and the prefix
// must have a key.
func (m *model) makeRelease(r *request) config.Result {
	if m.releasesAt(m.revision)[r.Key] != nil {
		return config.Result{Outcome: config.OutcomeReleaseExists, Revision: m.revision}
	}
	content := map[string]change{}
	for key := range m.keys {
		if now := m.current(key); now.version > 0 && strings.HasPrefix(key, r.Value) {
			content[key] = now
		}
	}
	if len(content) == 0 {
		return config.Result{Outcome: config.OutcomeNotFound, Revision: m.revision}
	}
	m.addRevision()
	m.releases = append(m.releases, &release{
		name:    r.Key,
		prefix:  r.Value,
		author:  m.author,
		made:    m.revision,
		content: content,
	})
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision}
}

// deleteRelease deletes a release, if its prefix is within r.Value and no channel serves it.
func (m *model) deleteRelease(r *request) config.Result {
	old := m.releasesAt(m.revision)[r.Key]
	if old == nil || !strings.HasPrefix(old.prefix, r.Value) {
		return config.Result{Outcome: config.OutcomeNoRelease, Revision: m.revision}
	}
	if m.serves(r.Key) {
		return config.Result{Outcome: config.OutcomeReleaseInUse, Revision: m.revision}
	}
	m.addRevision()
	old.deleted = m.revision
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision}
}

// checkReleases compares every release of a published view with the model.
func (o *oracle) checkReleases(n *node, view *config.View) {
	want, got := o.model.releasesAt(view.Revision), view.Releases(namespace)
	if len(got) != len(want) {
		o.w.fail("%v has %d releases at revision %d, and the model %d", n, len(got), view.Revision, len(want))
	}
	for _, r := range got {
		content, err := readRelease(view, r)
		modeled := want[r.Name]
		matches := modeled != nil && modeled.author == r.Author && maps.Equal(content, modeled.content)
		if err != nil || !matches {
			o.w.fail("%v reads release %+v as %v, %v; the model has %+v", n, r, content, err, modeled)
		}
		if r.Revision < view.Oldest() {
			o.w.count(PrunedReleasesRead)
		}
	}
}

// readRelease returns a release's keys as the real store reads them, in the model's form.
func readRelease(view *config.View, r *config.Release) (map[string]change, error) {
	pinned, err := view.AtRelease(namespace, r.Name)
	if err != nil {
		return nil, err
	}
	entries, err := pinned.Scan(namespace, r.Prefix, r.Revision)
	if err != nil {
		return nil, err
	}
	content := map[string]change{}
	for e := range entries {
		content[e.Key] = change{
			key:      e.Key,
			value:    string(e.Value),
			author:   e.Author,
			revision: e.ModRevision,
			create:   e.CreateRevision,
			version:  e.Version,
		}
	}
	return content, nil
}
