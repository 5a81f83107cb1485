package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// model is a reference implementation of the store. It applies the clients' requests, not their encoded
// commands, in log order. The oracles compare every result and watch event with it.
type model struct {
	revision uint64
	// keys holds each key's changes, oldest first.
	keys map[string][]change
	// revisions holds the changes of revision r at index r-1.
	revisions [][]change
	// byIdempotencyKey holds the executed writes that had an idempotency key. They never expire, because every
	// run is shorter than the store's minimum retention.
	byIdempotencyKey map[string]*request
	// settings holds all changes of the settings, oldest first.
	settings []appliedSettings
	// documents holds the revision of each namespace's access document.
	documents map[string]uint64
	// releases holds all releases, including deleted ones.
	releases []*release
	// channels holds every record that a channel ever had, oldest first.
	channels []channel
	// purges holds all purges, oldest first.
	purges []purge
	// floods holds the revisions of the large writes that fill the history (see floor.go).
	floods []uint64
	// author is the author of the request being applied.
	author string
}

// change is a key's state after a revision. Version 0 means that the key doesn't exist.
type change struct {
	key           string
	value, author string
	// revision made the change, create is the revision that created the key, and version counts the puts since
	// then.
	revision, create, version uint64
}

func newModel() model {
	return model{keys: map[string][]change{}, byIdempotencyKey: map[string]*request{}, documents: map[string]uint64{}}
}

// at returns a key's last change up to a revision.
func (m *model) at(key string, revision uint64) change {
	all := m.keys[key]
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].revision <= revision {
			return all[i]
		}
	}
	return change{}
}

// current returns a key's present state, or the zero value if the key doesn't exist.
func (m *model) current(key string) change {
	now := m.at(key, m.revision)
	if now.version == 0 {
		return change{}
	}
	return now
}

// put returns the change that a put would make at the next revision. It doesn't record the change.
func (m *model) put(key, value string) change {
	next := change{key: key, value: value, revision: m.revision + 1, create: m.revision + 1, version: 1}
	if now := m.current(key); now.version > 0 {
		next.create = now.create
		next.version = now.version + 1
	}
	return next
}

// addRevision records the changes as the next revision. A write that changes no key passes none.
func (m *model) addRevision(changes ...change) {
	m.revision++
	m.revisions = append(m.revisions, changes)
	for i, c := range changes {
		changes[i].author = m.author
		m.keys[c.key] = append(m.keys[c.key], changes[i])
	}
}

// apply executes a request, at most once for each idempotency key, and returns its result.
func (m *model) apply(r *request) config.Result {
	if r.idempotencyKey == "" {
		return m.execute(r)
	}
	first := m.byIdempotencyKey[r.idempotencyKey]
	switch {
	case first == nil:
		r.firstResult = m.execute(r)
		m.byIdempotencyKey[r.idempotencyKey] = r
		return r.firstResult
	case first != r:
		return config.Result{Outcome: config.OutcomeIdempotencyReused, Revision: m.revision}
	default:
		return r.firstResult
	}
}

// execute applies a request without regard to its idempotency key, and returns the result that the store must
// give.
func (m *model) execute(r *request) config.Result {
	switch r.Kind {
	case history.Txn:
		return m.txn(r.Txn)
	case kindAccess:
		return m.setAccess(r)
	case kindMakeRelease:
		return m.makeRelease(r)
	case kindDeleteRelease:
		return m.deleteRelease(r)
	case kindSetChannel:
		return m.setChannel(r)
	case kindPurge:
		return m.purge(r)
	case kindFlood:
		return m.flood()
	case kindSettings:
		return m.putSettings(r)
	default:
		return m.writeKey(r)
	}
}

// writeKey applies a put, a swap or a delete.
func (m *model) writeKey(r *request) config.Result {
	now := m.current(r.Key)
	result := config.Result{Outcome: config.OutcomeApplied, Revision: m.revision + 1, Changes: 1, Current: now.revision}
	switch {
	case r.Kind == history.Swap && r.ExpectedRevision != now.revision:
		return config.Result{Outcome: config.OutcomeConflict, Revision: m.revision, Current: now.revision}
	case r.Kind == history.Delete && now.version == 0:
		return config.Result{Outcome: config.OutcomeNotFound, Revision: m.revision}
	case r.Kind == history.Delete:
		m.addRevision(change{key: r.Key, revision: m.revision + 1})
	default:
		next := m.put(r.Key, r.Value)
		m.addRevision(next)
		result.CreateRevision = next.create
		result.Version = next.version
	}
	return result
}

// txn evaluates a transaction's conditions and executes one branch atomically.
func (m *model) txn(t *history.Transaction) config.Result {
	// failed is the index of the first condition that doesn't hold, or -1 if all hold.
	failed := slices.IndexFunc(t.If, func(c history.Condition) bool { return m.current(c.Key).revision != c.Revision })
	done := &config.TxnResult{Succeeded: failed < 0, Failed: max(failed, 0)}
	result := config.Result{Outcome: config.OutcomeApplied, Revision: m.revision, Txn: done}
	steps := t.Then
	if failed >= 0 {
		steps = t.Else
	}
	// Clients never send an empty Then branch. So having no steps means that a condition failed and Else is
	// empty.
	if len(steps) == 0 {
		result.Outcome = config.OutcomeConflict
		result.Current = m.current(t.If[failed].Key).revision
		return result
	}
	var changes []change
	for _, s := range steps {
		now := m.current(s.Key)
		switch {
		case s.Kind == history.Put:
			now = m.put(s.Key, s.Value)
			changes = append(changes, now)
		case s.Kind == history.Delete && now.version > 0:
			changes = append(changes, change{key: s.Key, revision: m.revision + 1})
			now = change{}
		}
		done.Operations = append(done.Operations, config.OperationResult{
			Revision:       now.revision,
			CreateRevision: now.create,
			Version:        now.version,
		})
	}
	if len(changes) > 0 {
		m.addRevision(changes...)
		result.Revision = m.revision
		result.Changes = uint32(len(changes))
	}
	return result
}

// nextRevision returns the first revision in (after, last] that changes a key under prefix, and its changes under
// prefix. It returns 0 if there is none.
func (m *model) nextRevision(prefix string, after, last uint64) (revision uint64, changes []change) {
	for revision = after + 1; revision <= min(last, m.revision); revision++ {
		all := m.revisions[revision-1]
		inside := 0
		for i := range all {
			if strings.HasPrefix(all[i].key, prefix) {
				inside++
			}
		}
		switch {
		case inside == 0:
		case inside == len(all):
			return revision, all
		default:
			return revision, slices.DeleteFunc(slices.Clone(all), func(c change) bool {
				return !strings.HasPrefix(c.key, prefix)
			})
		}
	}
	return 0, nil
}

// matches reports whether an entry of the store equals the change.
func (c *change) matches(e *config.Entry) bool {
	return e.Key == c.key && e.ModRevision == c.revision && e.CreateRevision == c.create &&
		e.Version == c.version && string(e.Value) == c.value && e.Author == c.author
}

// matchesRead is like matches for the result of a read, which must be nil if the key doesn't exist.
func (c *change) matchesRead(got *config.Entry) bool {
	if c.version == 0 {
		return got == nil
	}
	return got != nil && c.matches(got)
}

// sameResult reports whether two results are deeply equal.
func sameResult(a, b config.Result) bool {
	x, y := a.Txn, b.Txn
	a.Txn = nil
	b.Txn = nil
	if a != b || (x == nil) != (y == nil) {
		return false
	}
	return x == nil || (x.Succeeded == y.Succeeded && x.Failed == y.Failed && slices.Equal(x.Operations, y.Operations))
}

// resultText formats a result as one line.
func resultText(r config.Result) string {
	txn := r.Txn
	r.Txn = nil
	text := fmt.Sprintf("%+v", r)
	if txn != nil {
		text += fmt.Sprintf(" of a transaction: %+v", *txn)
	}
	return text
}
