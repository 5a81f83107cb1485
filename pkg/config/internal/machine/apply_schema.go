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
	// maxAllSchemaBytes limits the total size of all namespaces' schemas.
	maxAllSchemaBytes = 64 << 20
	// schemaOverheadBytes is charged for each schema in addition to its prefix and document.
	schemaOverheadBytes = 256
	// maxSchemaScanSteps limits the revisions and changes that noPutsSince scans.
	maxSchemaScanSteps = 65_536
)

func schemaQuotaBytes(a *mvcc.AttachedSchema) int64 {
	return schemaOverheadBytes + int64(len(a.Prefix)+len(a.Document))
}

// applyAttachSchema attaches a schema. Apply parses no values, so the proposer has checked the stored ones
// against the schema, up to revision m.current.validated. A value that was written under the prefix since then
// is unchecked, and the command then fails with OutcomeSchemaRace.
func (m *Machine) applyAttachSchema(f *logcmd.AttachSchema) model.Result {
	ns := m.namespace(f.Namespace)
	at, old := ns.Schema(f.Prefix)
	next := &mvcc.AttachedSchema{
		Prefix: f.Prefix, Document: f.Document, Revision: m.revision + 1, TimeMillis: m.current.stamp.TimeMillis,
	}
	result := model.Result{Revision: m.revision}
	growth := schemaQuotaBytes(next)
	if old != nil {
		result.Current = old.Revision
		growth -= schemaQuotaBytes(old)
	}
	exceedsCount := old == nil && ns != nil && len(ns.Schemas) >= model.MaxSchemas
	exceedsBytes := m.schemaBytes+growth > maxAllSchemaBytes
	switch {
	case !model.NewPrecondition(f.IfKind, f.IfRevision).Allows(result.Current):
		result.Outcome = model.OutcomeConflict
		return result
	case exceedsCount || exceedsBytes:
		result.Outcome = model.OutcomeTooMany
		return result
	case !m.noPutsSince(f.Namespace, f.Prefix, m.current.validated):
		result.Outcome = model.OutcomeSchemaRace
		return result
	}
	m.attachEvent(channel.Event{Kinds: []string{"schema"}, Prefix: f.Prefix})
	m.commitEmptyRevisionIn(f.Namespace)
	ns = m.mutableNamespace(f.Namespace)
	// Published views share the old slice.
	ns.Schemas = slices.Clone(ns.Schemas)
	if old == nil {
		ns.Schemas = slices.Insert(ns.Schemas, at, next)
	} else {
		ns.Schemas[at] = next
	}
	ns.SchemaRevision = m.revision
	m.schemaBytes += growth
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

// applyDetachSchema removes the schema of a prefix, as a revision that changes no key.
func (m *Machine) applyDetachSchema(f *logcmd.DetachSchema) model.Result {
	at, old := m.namespace(f.Namespace).Schema(f.Prefix)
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
	m.attachEvent(channel.Event{Kinds: []string{"schema"}, Prefix: f.Prefix})
	m.commitEmptyRevisionIn(f.Namespace)
	ns := m.mutableNamespace(f.Namespace)
	ns.Schemas = slices.Delete(slices.Clone(ns.Schemas), at, at+1)
	ns.SchemaRevision = m.revision
	if len(ns.Schemas) == 0 {
		// A writer that finds no schema reports schema revision 0, so SchemaRevision must return to 0 to match
		// it.
		ns.Schemas, ns.SchemaRevision = nil, 0
	}
	m.schemaBytes -= schemaQuotaBytes(old)
	m.deleteIfEmpty(ns)
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

// noPutsSince reports whether no value was written under prefix after revision since. It also returns false if
// those revisions are pruned, or too many to scan.
func (m *Machine) noPutsSince(namespace, prefix string, since uint64) bool {
	if since < m.history.Floor(namespace) || since > m.revision {
		return false
	}
	steps := 0
	for r := range m.history.Journal.From(since + 1) {
		steps += 1 + r.Changes
		if steps > maxSchemaScanSteps {
			return false
		}
		for changeIndex := range r.Changes {
			if !r.Deleted(changeIndex) && r.Namespace() == namespace && strings.HasPrefix(r.Key(changeIndex), prefix) {
				return false
			}
		}
	}
	return true
}

// isValidationCurrent reports whether the proposer validated the writes against the namespace's current schemas,
// or the writes are all deletes, which need no validation. For a write of keys, m.current.validated is the
// SchemaRevision that the proposer saw.
func (m *Machine) isValidationCurrent(ns *mvcc.Namespace, writes []mvcc.Write) bool {
	return m.current.validated == mvcc.SchemaRevisionOf(ns) ||
		!slices.ContainsFunc(writes, func(w mvcc.Write) bool { return !w.Next.Deleted() })
}
