package logcmd

import (
	"crypto/sha256"
	"math"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// A wrapper is a command that holds another encoded command, and adds data to it. Each is optional. From the
// outside in, they nest as Compressed, WithPermit, WithReason, WithMeta.

// WriteMeta holds a write's idempotency key, and the revision at which the write was validated.
type WriteMeta struct {
	Namespace string
	// Idempotency is the client's idempotency key, or empty.
	Idempotency string
	// Fingerprint is the hash of the write. It is zero without an idempotency key.
	Fingerprint [sha256.Size]byte
	// Validated is the revision of the namespace's schemas against which the values were validated, or 0 without
	// schemas. For AttachSchema, it is the revision up to which all values under the prefix were validated.
	Validated uint64
}

// NewWriteMeta returns the metadata of a write whose values haven't been validated yet.
func NewWriteMeta(namespace, idempotency string, kind Kind, fields Fingerprinted) WriteMeta {
	meta := WriteMeta{Namespace: namespace, Idempotency: idempotency}
	if idempotency != "" {
		meta.Fingerprint = fingerprintOf(kind, fields)
	}
	return meta
}

// WithMeta is the log format of a command with its WriteMeta. Only append fields.
type WithMeta struct {
	Namespace   string
	Idempotency string
	// Fingerprint identifies the write's content. It is empty without Idempotency.
	Fingerprint []byte
	// Validated is WriteMeta.Validated.
	Validated uint64
	Command   []byte
}

// EncodeWithMeta wraps command with its metadata. If err isn't nil, it returns err instead, so that callers can
// write EncodeWithMeta(p.command()).
func EncodeWithMeta(command []byte, meta WriteMeta, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return meta.Wrap(command)
}

// Wrap wraps command in a WithMeta. It returns command unchanged if only Namespace is set.
func (meta WriteMeta) Wrap(command []byte) ([]byte, error) {
	if meta == (WriteMeta{Namespace: meta.Namespace}) {
		return command, nil
	}
	fields := WithMeta{
		Namespace:   meta.Namespace,
		Idempotency: meta.Idempotency,
		Validated:   meta.Validated,
		Command:     command,
	}
	if meta.Idempotency != "" {
		fields.Fingerprint = meta.Fingerprint[:]
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return Encode(KindWithMeta, &fields, len(meta.Idempotency)+len(command))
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
		return input.Invalidf("idempotency key", "its fingerprint has %d bytes and must have %d", len(f.Fingerprint),
			want)
	}
	if len(f.Command) < commandHeaderBytes {
		return input.Invalidf("command", "it has %d bytes", len(f.Command))
	}
	// These kinds can't be nested inside a WithMeta.
	switch kind := Kind(f.Command[0]); kind {
	case KindWithMeta, KindWithReason, KindRecover, KindPutSettings, KindPutNamespaceSettings:
		return input.Invalidf("command", "one of kind %d has no guard", kind)
	default:
		return nil // An unknown kind stops the state machine when it is applied.
	}
}

// AccessScope implements Command.
func (f *WithMeta) AccessScope() (string, bool) { return f.Namespace, true }

// NeverValidated is a WriteMeta.Validated that matches no revision. A write with it and an idempotency key is
// never executed. It gets the stored result of an earlier attempt, or OutcomeSchemaRace if there is none.
const NeverValidated = math.MaxUint64

// AccessBasis identifies the version of the access rules that authorized a write. It ignores other namespaces'
// documents, so their changes never delay the write. It is zero without access documents.
type AccessBasis struct {
	// Store is the revision of the store's document.
	Store uint64
	// Scope is the revision of the namespace's document. For the store's settings
	// it is the stored number of the strictest mode in any document.
	Scope uint64
}

// Permit records who made a write and which access rules allowed it. Apply refuses the write if Basis is no
// longer the current version of those rules.
//
// A command without a WithPermit, such as one proposed below AccessLevel, has the zero permit. That matches only
// while no access document covers the write, so the write can't slip past the first such document.
type Permit struct {
	Author string
	Basis  AccessBasis
	// Exempt marks a member's own write, to which no access rules apply.
	Exempt bool
}

// WithPermit is the log format of a command with its Permit. Only append fields.
type WithPermit struct {
	Author       string
	Store, Scope uint64
	Exempt       bool
	Command      []byte
}

// Wrap wraps a command in the permit. A zero permit leaves the command unchanged.
func (p Permit) Wrap(command []byte) ([]byte, error) {
	if p == (Permit{}) {
		return command, nil
	}
	fields := WithPermit{
		Author:  p.Author,
		Store:   p.Basis.Store,
		Scope:   p.Basis.Scope,
		Exempt:  p.Exempt,
		Command: command,
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return Encode(KindWithPermit, &fields, len(p.Author)+len(command))
}

// Check implements Command.
func (f *WithPermit) Check() error {
	if len(f.Author) > model.MaxAuthorBytes {
		return input.Invalidf("author", "it has %d bytes; the limit is %d", len(f.Author), model.MaxAuthorBytes)
	}
	return nil
}

// AccessScope implements Command.
func (f *WithPermit) AccessScope() (string, bool) { return "", false }

// WithReason is the log format of a command with its reason. It is nested inside WithPermit and outside
// WithMeta, so the reason isn't part of the write's fingerprint. Only append fields.
//
// A reason is the author's explanation of a write, like a commit message. A reason field in each command would change
// the existing commands' bytes and fingerprints, and a retry with a reworded reason would then count as another write.
// Below ReasonLevel, the store refuses a write with a reason. It doesn't drop the reason, because the reason couldn't
// be added to the revision later.
type WithReason struct {
	Reason  string
	Command []byte
}

// Check implements Command.
func (f *WithReason) Check() error {
	if f.Reason == "" {
		return input.Invalidf("reason", "it is empty")
	}
	return model.CheckReason(f.Reason)
}

// AccessScope implements Command.
func (f *WithReason) AccessScope() (string, bool) { return "", false }
