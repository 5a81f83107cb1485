package logcmd

import (
	"crypto/sha256"
	"math"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// WriteMeta is what a write carries beside itself.
type WriteMeta struct {
	Namespace string
	// Idempotency is the client's key, empty for none, and Fingerprint that of the
	// write, 0 without a key.
	Idempotency string
	Fingerprint [sha256.Size]byte
	// Validated is the revision of the namespace's schemas that the values were
	// validated by, 0 for none. Of a schema that is to be attached it is the
	// revision up to which all values under its prefix were validated.
	Validated uint64
}

// NewWriteMeta returns the guard of a write of which no values were validated yet.
func NewWriteMeta(namespace, idempotency string, kind Kind, fields Fingerprinted) WriteMeta {
	g := WriteMeta{Namespace: namespace, Idempotency: idempotency}
	if idempotency != "" {
		g.Fingerprint = fingerprintOf(kind, fields)
	}
	return g
}

// WithMeta is a command in the log with its guard around it. Append only.
type WithMeta struct {
	Namespace   string
	Idempotency string
	// Fingerprint identifies the write's content. It is empty without Idempotency.
	Fingerprint []byte
	// Validated is guard.validated.
	Validated uint64
	Command   []byte
}

// EncodeWithMeta puts the guard around the command that goes with it.
func EncodeWithMeta(command []byte, g WriteMeta, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return g.Wrap(command)
}

// Wrap returns a command with the guard around it, if there is any.
func (g WriteMeta) Wrap(command []byte) ([]byte, error) {
	if g == (WriteMeta{Namespace: g.Namespace}) {
		return command, nil
	}
	fields := WithMeta{Namespace: g.Namespace, Idempotency: g.Idempotency, Validated: g.Validated, Command: command}
	if g.Idempotency != "" {
		fields.Fingerprint = g.Fingerprint[:]
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return Encode(KindWithMeta, &fields, len(g.Idempotency)+len(command))
}

// Check implements Command.
func (f *WithMeta) Check() error {
	if err := model.CheckNamespace(f.Namespace); err != nil {
		return err
	}
	want := 0
	if f.Idempotency != "" {
		want = sha256.Size
		if err := model.CheckIdempotencyKey(f.Idempotency); err != nil {
			return err
		}
	}
	if len(f.Fingerprint) != want {
		return model.Invalidf("idempotency key", "its fingerprint has %d bytes and must have %d", len(f.Fingerprint),
			want)
	}
	if len(f.Command) < commandHeaderBytes {
		return model.Invalidf("command", "it has %d bytes", len(f.Command))
	}
	switch kind := Kind(f.Command[0]); kind {
	case KindWithMeta, KindWithReason, KindRecover, KindPutSettings, KindPutNamespaceSettings:
		return model.Invalidf("command", "one of kind %d has no guard", kind)
	default:
		return nil // A kind that is unknown here stops the state when it is carried out.
	}
}

// AccessScope implements Command.
func (f *WithMeta) AccessScope() (string, bool) { return f.Namespace, true }

// NeverValidated is what no command's values were ever validated by.
const NeverValidated = math.MaxUint64

// AccessBasis identifies the rules that decide a write. Other namespaces'
// documents are no part of it, so their changes never delay the write. It is
// zero without documents.
type AccessBasis struct {
	// Store is the revision of the store's document.
	Store uint64
	// Scope is the revision of the namespace's document. For the store's settings
	// it is the stored number of the strictest mode in any document.
	Scope uint64
}

// Permit records who made a write and which rules allowed it. A bare command has
// the zero permit. So a write that was decided below AccessLevel loses the race
// against the first document.
type Permit struct {
	Author string
	Basis  AccessBasis
	// Exempt marks a member's own write, which no rules decide.
	Exempt bool
}

// WithPermit is a command in the log with its permit. Append only.
type WithPermit struct {
	Author       string
	Store, Scope uint64
	Exempt       bool
	Command      []byte
}

// Wrap wraps a command in the permit, unless that is zero.
func (p Permit) Wrap(command []byte) ([]byte, error) {
	if p == (Permit{}) {
		return command, nil
	}
	fields := WithPermit{p.Author, p.Basis.Store, p.Basis.Scope, p.Exempt, command}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return Encode(KindWithPermit, &fields, len(p.Author)+len(command))
}

// Check implements Command.
func (f *WithPermit) Check() error {
	if len(f.Author) > model.MaxAuthorBytes {
		return model.Invalidf("author", "it has %d bytes; the limit is %d", len(f.Author), model.MaxAuthorBytes)
	}
	return nil
}

// AccessScope implements Command.
func (f *WithPermit) AccessScope() (string, bool) { return "", false }

// WithReason is a command in the log with its reason. It stands inside the permit and
// outside the guard, so a reason is no part of an idempotency key's fingerprint. Append only.
type WithReason struct {
	Reason  string
	Command []byte
}

// Check implements Command.
func (f *WithReason) Check() error {
	if f.Reason == "" {
		return model.Invalidf("reason", "it is empty")
	}
	return model.CheckReason(f.Reason)
}

// AccessScope implements Command.
func (f *WithReason) AccessScope() (string, bool) { return "", false }
