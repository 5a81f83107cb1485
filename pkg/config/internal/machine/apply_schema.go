package machine

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// maxAllSchemaBytes is what those of all namespaces may take.
	maxAllSchemaBytes = 64 << 20
	// schemaOverheadBytes is what a schema counts beside its document.
	schemaOverheadBytes = 256
	// untouchedSteps is how much of the journal one index looks through.
	untouchedSteps = 65_536
)

func schemaQuotaBytes(a *mvcc.AttachedSchema) int64 {
	return schemaOverheadBytes + int64(len(a.Prefix)+len(a.Document))
}

// attachSchema attaches a schema, provided that the values under its prefix are
// those that were validated by it.
func (m *Machine) attachSchema(f *logcmd.AttachSchema) model.Result {
	sp := m.space(f.Namespace)
	at, old := sp.Schema(f.Prefix)
	next := &mvcc.AttachedSchema{
		Prefix: f.Prefix, Document: f.Document, Revision: m.revision + 1, TimeMillis: m.turn.stamp.TimeMillis,
	}
	result := model.Result{Revision: m.revision}
	growth := schemaQuotaBytes(next)
	if old != nil {
		result.Current = old.Revision
		growth -= schemaQuotaBytes(old)
	}
	switch {
	case !model.NewPrecondition(f.IfKind, f.IfRevision).Allows(result.Current):
		result.Outcome = model.OutcomeConflict
		return result
	case old == nil && sp != nil && len(sp.Schemas) >= model.MaxSchemas, m.schemaBytes+growth > maxAllSchemaBytes:
		result.Outcome = model.OutcomeTooMany
		return result
	case !m.untouched(f.Namespace, f.Prefix, m.turn.validated):
		result.Outcome = model.OutcomeSchemaRace
		return result
	}
	m.note(channel.Event{Kinds: []string{"schema"}, Prefix: f.Prefix})
	m.mark()
	sp = m.open(f.Namespace)
	// Views hold the list as it was.
	sp.Schemas = slices.Clone(sp.Schemas)
	if old == nil {
		sp.Schemas = slices.Insert(sp.Schemas, at, next)
	} else {
		sp.Schemas[at] = next
	}
	sp.SchemaRevision = m.revision
	m.schemaBytes += growth
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

func (m *Machine) detachSchema(f *logcmd.DetachSchema) model.Result {
	at, old := m.space(f.Namespace).Schema(f.Prefix)
	result := model.Result{Revision: m.revision}
	if old != nil {
		result.Current = old.Revision
	}
	if !model.NewPrecondition(f.IfKind, f.IfRevision).Allows(result.Current) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	if old == nil {
		result.Outcome = model.OutcomeNotFound
		return result
	}
	m.note(channel.Event{Kinds: []string{"schema"}, Prefix: f.Prefix})
	m.mark()
	sp := m.open(f.Namespace)
	sp.Schemas = slices.Delete(slices.Clone(sp.Schemas), at, at+1)
	sp.SchemaRevision = m.revision
	if len(sp.Schemas) == 0 {
		// Whoever finds no schema validates by none, whenever there was one.
		sp.Schemas, sp.SchemaRevision = nil, 0
	}
	m.schemaBytes -= schemaQuotaBytes(old)
	m.release(sp)
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

// untouched tells whether no value was written under a prefix after a revision.
// When that is not in history any more, or too much is, the answer is no.
func (m *Machine) untouched(namespace, prefix string, since uint64) bool {
	if since < m.history.Floor(namespace) || since > m.revision {
		return false
	}
	steps := 0
	for r := range m.history.Journal.From(since + 1) {
		steps += 1 + r.Changes
		if steps > untouchedSteps {
			return false
		}
		for place := range r.Changes {
			if !r.Deleted(place) && r.Namespace() == namespace && strings.HasPrefix(r.Key(place), prefix) {
				return false
			}
		}
	}
	return true
}

// validated tells whether a space has the schemas by which the values of the
// command that is carried out were validated. What writes none needs none.
func (m *Machine) validated(sp *mvcc.Namespace, writes []mvcc.Write) bool {
	return m.turn.validated == mvcc.SchemaRevisionOf(sp) ||
		!slices.ContainsFunc(writes, func(w mvcc.Write) bool { return !w.Next.Deleted() })
}
