package machine

import (
	"hash"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// Internals points into a machine, so that a test can lower a limit or corrupt memory.
type Internals struct {
	Settings  *model.Settings
	History   *mvcc.History
	Authors   *mvcc.AuthorTable
	Access    *AccessSet
	Namespace func(name string) *mvcc.Namespace
}

// InternalsForTest returns the mutable parts of m.
func InternalsForTest(m *Machine) Internals {
	return Internals{
		Settings: &m.settings, History: &m.history, Authors: &m.authors, Access: &m.access, Namespace: m.namespace,
	}
}

// SetHasherForTest makes m hash like a program of another HashVersion.
func SetHasherForTest(m *Machine, hasher hash.Hash, version uint32) {
	m.hasher = hasher
	m.hashVersion = version
}

// Counters holds the totals that a machine maintains incrementally.
type Counters struct {
	AccessBytes, AuthorBytes int64
	AuthorUses               []uint64
	// Configured counts the namespaces with settings, and KeptResults the idempotency records.
	Keys, Configured, KeptResults               int
	Bytes, SchemaBytes, HistoryBytes, KeptBytes int64
	// These count each namespace's live keys, idempotency records and tombstones.
	NamespaceKeys, NamespaceResults, NamespaceOlder map[string]int
	NamespaceBytes                                  map[string]int64
}

// CountersForTest returns the counters of m.
func CountersForTest(m *Machine) Counters {
	c := Counters{
		Keys: m.keys, Configured: m.configured, KeptResults: len(m.idempotency.byName),
		Bytes: m.bytes, SchemaBytes: m.schemaBytes, HistoryBytes: m.history.Bytes, KeptBytes: m.idempotency.bytes,
		NamespaceKeys: map[string]int{}, NamespaceResults: m.idempotency.counts, NamespaceOlder: map[string]int{},
		NamespaceBytes: map[string]int64{},
	}
	m.namespaces.Scan(func(name string, ns *mvcc.Namespace) bool {
		c.NamespaceKeys[name] = ns.Entries.Len()
		c.NamespaceOlder[name] = ns.Tombstones.Len()
		c.NamespaceBytes[name] = ns.Bytes
		return true
	})
	c.AccessBytes = m.access.bytes
	c.AuthorBytes = m.authors.Bytes
	for _, a := range m.authors.Names.Values() {
		c.AuthorUses = append(c.AuthorUses, a.Uses)
	}
	return c
}
