package cluster

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file tests how the store drops old revisions. A namespace's floor is its oldest readable revision. Three
// things raise it: pruning by age, a purge that a client requests, and the history's size limit. Clients
// normally use the namespace "sim" (the constant namespace). To reach the size limit, they flood noisyNamespace
// with large values. The model is the simulator's reference store.

const (
	// kindPurge purges the history of the namespace in Key. The linearizability check omits it.
	kindPurge history.Kind = "purge"
	// kindFlood writes a large value to noisyNamespace. The linearizability check omits it too.
	kindFlood history.Kind = "flood"

	noisyNamespace = "noisy"
	// floodHistoryBytes is the history's size limit in runs with floods, the lowest that the settings allow. The
	// clients' own namespace never fills half of it, so only noisyNamespace should lose history to the limit.
	floodHistoryBytes = 1 << 20
)

var floodValue = make([]byte, floodHistoryBytes/4)

// purge is a purge in the model. For example, if a namespace's keys last changed at revision 7, and the purge is
// applied as revision 10, then floor is 7 and revision is 10. The store must raise the namespace's floor to at
// least 7.
type purge struct {
	namespace       string
	revision, floor uint64
}

// drawFloors draws Floors, the chance that a client's operation is a purge or a flood. Only runs with releases
// have them. It has its own random source, so that it doesn't shift the other draws.
func (o *Options) drawFloors() {
	if o.Releases > 0 {
		o.Floors = pick(rand.New(rand.NewPCG(o.Seed, 0xf1002)), 0.02, 0.05, 0.1)
	}
}

// drawPurgeOrFlood returns a flood, or one time in four a purge of either namespace.
func (c *client) drawPurgeOrFlood() *request {
	r := &request{Operation: history.Operation{Worker: c.number, Kind: kindFlood, Key: noisyNamespace}}
	if c.w.chance(0.25) {
		r.Kind = kindPurge
		r.Key = pick(c.w.random, namespace, namespace, noisyNamespace)
	}
	return r
}

func (r *request) writePurgeOrFlood(ctx context.Context, s *config.Store) (config.Result, error) {
	if r.Kind == kindPurge {
		return s.Purge(ctx, config.Purge{Namespace: r.Key})
	}
	return s.Put(ctx, config.Put{Namespace: noisyNamespace, Key: "k", Value: floodValue})
}

// purge applies a purge to the model. It leaves Result.Current unset: the store's value depends on pruning by
// age, which the model doesn't simulate. checkFloors checks the purge's effect instead.
func (m *model) purge(r *request) config.Result {
	p := purge{namespace: r.Key, revision: m.revision + 1}
	// Find the namespace's last key change. m.keys holds the changes in the clients' namespace (the constant
	// namespace), and m.floods holds the revisions of the writes to noisyNamespace.
	if r.Key == namespace {
		for _, changes := range m.keys {
			p.floor = max(p.floor, changes[len(changes)-1].revision)
		}
	} else if len(m.floods) > 0 {
		p.floor = m.floods[len(m.floods)-1]
	}
	m.addRevision()
	m.purges = append(m.purges, p)
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision}
}

// flood applies a kindFlood request. All floods write the same key.
func (m *model) flood() config.Result {
	m.addRevision()
	m.floods = append(m.floods, m.revision)
	n := len(m.floods)
	result := config.Result{
		Outcome:        config.OutcomeApplied,
		Revision:       m.revision,
		Changes:        1,
		CreateRevision: m.floods[0],
		Version:        uint64(n),
	}
	// Current is the revision that the key had before this write.
	if n > 1 {
		result.Current = m.floods[n-2]
	}
	return result
}

// lastPurge returns the last purge of a namespace up to a revision, or a zero one.
func (m *model) lastPurge(name string, revision uint64) (last purge) {
	for _, p := range m.purges {
		if p.namespace == name && p.revision <= revision {
			last = p
		}
	}
	return last
}

// checkFloors checks that purged history is gone, that a flood evicts only its own namespace's history, and that
// the remaining history matches the model.
func (o *oracle) checkFloors(n *node, view *config.View) {
	if o.w.options.Floors == 0 {
		return
	}
	f := floors{
		age:         o.ageFloor(view),
		client:      view.Floor(namespace),
		noisy:       view.Floor(noisyNamespace),
		clientPurge: o.model.lastPurge(namespace, view.Revision),
		noisyPurge:  o.model.lastPurge(noisyNamespace, view.Revision),
	}
	if !f.areValid(view.Revision, o.w.options.HistoryRevisions) || view.HistoryBytes > floodHistoryBytes {
		o.w.fail("%v has floors %d, %d for all and %d for noisy, and %d bytes of history, at revision %d after purges %+v and %+v",
			n, f.client, f.age, f.noisy, view.HistoryBytes, view.Revision, f.clientPurge, f.noisyPurge)
	}
	o.checkOldRevisions(n, view, f.client)
	// Count each new floor that neither age nor a purge explains. The size limit has caused it.
	if f.noisy > max(f.age, f.noisyPurge.revision, o.evictionFloor) {
		o.evictionFloor = f.noisy
		o.w.count(Evictions)
	}
}

// ageFloor returns the highest floor that pruning by age may have given a namespace.
func (o *oracle) ageFloor(view *config.View) uint64 {
	// Below RetentionLevel, age raises the floors of all namespaces alike. No client writes to or purges "unused", so
	// its floor shows the effect of age alone.
	floor := view.Floor("unused")
	kept := o.w.options.HistoryRevisions
	if view.Settings.FeatureLevel >= feature.RetentionLevel && kept > 0 {
		// From that level on, age raises only the floor of the namespace that loses a revision.
		floor = max(floor, view.Revision-min(view.Revision, kept))
	}
	return floor
}

// floors holds the floors of a node's state, and the last purges that the state includes.
type floors struct {
	// age is the highest floor that pruning by age explains.
	age uint64
	// client is the floor of the clients' namespace, and noisy is the floor of noisyNamespace.
	client, noisy           uint64
	clientPurge, noisyPurge purge
}

// areValid reports whether a store at a revision may have these floors, if its settings keep keptRevisions. 0 stands
// for the default setting, which no run reaches.
func (f *floors) areValid(revision, keptRevisions uint64) bool {
	if f.age > 0 && (keptRevisions == 0 || f.age+keptRevisions > revision) {
		return false // Pruning by age has left fewer revisions than the settings keep.
	}
	if f.client < f.clientPurge.floor || f.noisy < f.noisyPurge.floor {
		return false // Purged history is still readable.
	}
	// The size limit must not touch the clients' namespace, so something else must explain its floor.
	explainedByAge := f.client <= f.age
	explainedByPurge := f.client < f.clientPurge.revision
	return explainedByAge || explainedByPurge
}

// checkOldRevisions reads the clients' keys in the past. Each must match the model at the floor, and halfway from
// there to the present. A read below the floor must fail, unless that revision wrote the key.
func (o *oracle) checkOldRevisions(n *node, view *config.View, floor uint64) {
	for key := range o.model.keys {
		for _, at := range []uint64{floor, (floor + view.Revision) / 2} {
			want := o.model.at(key, at)
			got, err := view.GetAt(namespace, key, at)
			if err != nil || !want.matchesRead(got) {
				o.w.fail("%v reads a key at revision %d, with floor %d, otherwise than the model", n, at, floor)
			}
		}
	}
	if floor == 0 {
		return
	}
	got, err := view.GetAt(namespace, "k1", floor-1)
	written := o.model.at("k1", floor-1)
	isListedVersion := view.Settings.FeatureLevel >= feature.RetentionLevel && got != nil &&
		written.revision == floor-1 && written.matchesRead(got)
	if !isListedVersion && !errors.Is(err, config.ErrPruned) {
		o.w.fail("%v reads below its floor %d: %v", n, floor, err)
	}
}
