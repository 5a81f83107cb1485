package machine

import (
	"crypto/sha256"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// StoredResults refers to a machine's idempotency records. Unlike Frozen, it isn't a copy, because lookups are rare
// and each write would pay for a copy. Apply changes the records, so it must not run during a Find. Restore and
// Discard leave them alone, and give the machine other records.
type StoredResults struct {
	byName map[idempotencyKey]*idempotencyRecord
}

// StoredResults returns the machine's current idempotency records.
func (m *Machine) StoredResults() StoredResults { return StoredResults{m.idempotency.byName} }

// Find returns the result of an author's write, if the write was applied at or before a log index.
func (s StoredResults) Find(meta logcmd.WriteMeta, author string, maxIndex uint64) (model.Result, bool) {
	record := s.byName[idempotencyKey{namespace: meta.Namespace, key: meta.Idempotency}]
	if record == nil || record.index > maxIndex || !record.matches(meta.Fingerprint, author) {
		return model.Result{}, false
	}
	return record.result, true
}

// matches reports whether a write with the record's key is a retry. A record's fingerprint includes the author, so that
// no other caller gets its result. But records from before AccessLevel have no author, so the plain fingerprint
// matches too.
func (record *idempotencyRecord) matches(fingerprint [sha256.Size]byte, author string) bool {
	return record.fingerprint == fingerprint || record.fingerprint == logcmd.FingerprintWithAuthor(fingerprint, author)
}
