package logcmd

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// fingerprint distinguishes a retry from a different write with the same idempotency key. It is the SHA-256 of
// the request's fields, with a length before each string. It doesn't depend on the command's encoding, so a
// retry is still recognized after an upgrade.
//
// The hashed fields of a command must therefore never change. A field that a later release adds is hashed only
// if it is set.
type fingerprint struct{ hash.Hash }

// fingerprintVersion is the first hashed byte. If it changed, retries during a rolling upgrade would fail with
// ErrIdempotencyReused.
const fingerprintVersion = 1

// Fingerprinted is a command that may have an idempotency key.
type Fingerprinted interface {
	// hashFields adds the request's fields to sum. It omits the namespace, because each namespace has its own
	// idempotency keys.
	hashFields(sum fingerprint)
}

// fingerprintOf returns the fingerprint of a write.
func fingerprintOf(kind Kind, fields Fingerprinted) (sum [sha256.Size]byte) {
	f := fingerprint{sha256.New()}
	f.Write([]byte{fingerprintVersion, byte(kind)})
	fields.hashFields(f)
	f.Sum(sum[:0])
	return sum
}

// FingerprintWithAuthor binds a fingerprint to an author, so that no other author gets the stored result.
func FingerprintWithAuthor(sum [sha256.Size]byte, author string) [sha256.Size]byte {
	if author == "" {
		return sum
	}
	return sha256.Sum256(append(sum[:], author...))
}

func (f fingerprint) number(n uint64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	f.Write(b[:])
}

func (f fingerprint) bytes(b []byte) {
	f.number(uint64(len(b)))
	f.Write(b)
}

func (f fingerprint) text(s string) { f.bytes([]byte(s)) }

func (f fingerprint) condition(kind model.PreconditionKind, number uint64) {
	f.number(uint64(kind))
	f.number(number)
}

func (f *Put) hashFields(sum fingerprint) {
	sum.text(f.Key)
	sum.bytes(f.Value)
	sum.text(f.MediaType)
	sum.condition(f.IfKind, f.IfRevision)
}

func (f *Delete) hashFields(sum fingerprint) {
	sum.text(f.Key)
	sum.condition(f.IfKind, f.IfRevision)
}

func (f *Txn) hashFields(sum fingerprint) {
	sum.number(uint64(len(f.If)))
	for _, c := range f.If {
		sum.text(c.Key)
		sum.condition(c.Kind, c.Number)
	}
	for _, branch := range [][]Operation{f.Then, f.Else} {
		sum.number(uint64(len(branch)))
		for _, o := range branch {
			sum.number(uint64(o.Kind))
			sum.text(o.Key)
			sum.bytes(o.Value)
			sum.text(o.MediaType)
		}
	}
}

func (f *Rollback) hashFields(sum fingerprint) {
	sum.text(f.Prefix)
	sum.number(f.To)
	sum.text(f.Reason)
	if f.From != 0 {
		sum.number(f.From)
	}
}

func (f *AttachSchema) hashFields(sum fingerprint) {
	sum.text(f.Prefix)
	sum.bytes(f.Document)
	sum.condition(f.IfKind, f.IfRevision)
}

func (f *DetachSchema) hashFields(sum fingerprint) {
	sum.text(f.Prefix)
	sum.condition(f.IfKind, f.IfRevision)
}
