package machine

import (
	"crypto/sha256"

	"github.com/tidwall/btree"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

const (
	// MaxKeptResults is how many results of writes with an idempotency key are
	// kept in one namespace.
	MaxKeptResults = 65_536
	// MaxIdempotencyBytes is what those of all namespaces may take: some ten namespaces
	// at their limit.
	MaxIdempotencyBytes = 256 << 20
	// IdempotencyOverheadBytes is what a result counts beside its names.
	IdempotencyOverheadBytes = 384
	// IdempotencyOperationBytes is what each operation of a transaction counts there.
	IdempotencyOperationBytes = 24
	// expirySteps is how many results each index drops at most. An index adds
	// one, so there is never more to drop than for some indexes.
	expirySteps = 256
)

// keptResult is what a write with an idempotency key came to. It never changes.
//
// What was refused for what the store held (ErrConflict, ErrNotFound, ErrQuota
// and the like) is kept as well: whoever sends a write again because the answer
// was lost gets that answer, whatever has changed since.
type keptResult struct {
	// index is that of the log that carried the write out, and ageMillis what the
	// history's clock showed.
	index     uint64
	ageMillis uint64
	name      keptName
	// fingerprint tells the write from others.
	fingerprint [sha256.Size]byte
	result      model.Result
}

// keptName is a client's key in a namespace.
type keptName struct{ namespace, key string }

func (k *keptResult) chargeBytes() int64 {
	bytes := IdempotencyOverheadBytes + int64(len(k.name.namespace)+len(k.name.key))
	if k.result.Txn != nil {
		bytes += IdempotencyOperationBytes * int64(len(k.result.Txn.Operations))
	}
	return bytes
}

// keptResults are the results that are kept for writes with an idempotency key.
type keptResults struct {
	// byIndex holds them in the order in which they expire. Snapshots copy it.
	byIndex btree.Map[uint64, *keptResult]
	byName  map[keptName]*keptResult
	// counts holds the number of each namespace.
	counts map[string]int
	bytes  int64
	// shares holds the bytes of each namespace. frozenShares is its published copy, or nil
	// after a change.
	shares       btree.Map[string, int64]
	frozenShares *btree.Map[string, int64]
}

func newKeptResults() keptResults {
	return keptResults{byName: map[keptName]*keptResult{}, counts: map[string]int{}}
}

// full tells whether no more results of a namespace can be kept.
func (r *keptResults) full(namespace string) bool {
	return r.counts[namespace] >= MaxKeptResults || r.bytes >= MaxIdempotencyBytes
}

func (r *keptResults) add(k *keptResult) {
	r.byIndex.Set(k.index, k)
	r.byName[k.name] = k
	r.counts[k.name.namespace]++
	r.charge(k.name.namespace, k.chargeBytes())
}

// charge adds bytes, which may be negative, to the total and to a namespace's share.
func (r *keptResults) charge(namespace string, bytes int64) {
	r.bytes += bytes
	r.frozenShares = nil
	if share, _ := r.shares.Get(namespace); share+bytes == 0 {
		r.shares.Delete(namespace)
	} else {
		r.shares.Set(namespace, share+bytes)
	}
}

func (r *keptResults) freezeShares() *btree.Map[string, int64] {
	if r.frozenShares == nil {
		r.frozenShares = r.shares.Copy()
	}
	return r.frozenShares
}

// expire drops results that were kept for the whole window.
func (r *keptResults) expire(ageMillis, windowMillis uint64) {
	for range expirySteps {
		index, oldest, ok := r.byIndex.Min()
		if !ok || ageMillis-oldest.ageMillis <= windowMillis {
			return
		}
		r.byIndex.Delete(index)
		delete(r.byName, oldest.name)
		r.charge(oldest.name.namespace, -oldest.chargeBytes())
		r.counts[oldest.name.namespace]--
		if r.counts[oldest.name.namespace] == 0 {
			delete(r.counts, oldest.name.namespace)
		}
	}
}

// guarded carries a command out under its guard: once for each idempotency key.
func (m *Machine) guarded(index uint64, f *logcmd.WithMeta) model.Result {
	m.turn.validated, m.turn.wrapped = f.Validated, true
	if f.Idempotency == "" {
		return m.execute(index, f.Command)
	}
	name, fingerprint := keptName{f.Namespace, f.Idempotency}, [sha256.Size]byte(f.Fingerprint)
	signed := logcmd.FingerprintWithAuthor(fingerprint, m.turn.Author)
	if first := m.kept.byName[name]; first != nil {
		// An answer without an author may date from before the level was raised.
		if first.fingerprint != signed && first.fingerprint != fingerprint {
			return model.Result{Outcome: model.OutcomeIdempotencyReused, Revision: m.revision}
		}
		return first.result
	}
	if f.Validated == logcmd.NeverValidated {
		// Not even if it turns out to write no value, or nothing.
		return model.Result{Outcome: model.OutcomeSchemaRace, Revision: m.revision}
	}
	if m.kept.full(f.Namespace) {
		return model.Result{Outcome: model.OutcomeIdempotencyFull, Revision: m.revision}
	}
	result := m.execute(index, f.Command)
	if m.fault == nil && isFinal(result.Outcome) {
		m.kept.add(&keptResult{
			index: index, ageMillis: m.history.AgeMillis, name: name, fingerprint: signed, result: result,
		})
	}
	return result
}

// isFinal tells whether the outcome is the answer to a write, and not to how it
// was sent.
func isFinal(o model.Outcome) bool {
	switch o {
	case model.OutcomeMalformed, model.OutcomeIdempotencyFull, model.OutcomeIdempotencyReused, model.OutcomeSchemaRace:
		return false
	default:
		return isStorable(o)
	}
}
