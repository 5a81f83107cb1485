package config

import (
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// MaxCommandBytes is the size of the largest encoded command: 4 MiB.
const MaxCommandBytes = model.MaxCommandBytes // 4 << 20

// Put writes a value to a key.
type Put struct {
	Namespace string
	Key       string
	// Value may be empty, and has at most MaxValueBytes.
	Value []byte
	// MediaType is DefaultMediaType when empty.
	MediaType string
	// If is a precondition on the key. A failed one gives ErrConflict.
	If Precondition
	// Idempotency is an optional key that the client chooses: 1 to MaxIdempotencyKeyBytes of
	// printable ASCII. The store applies the first write with that key in a namespace. An
	// identical later write gets the first one's result, even an error. The store keeps the
	// result for Settings.IdempotencyWindowMillis.
	Idempotency string
}

// Delete removes a key.
type Delete struct {
	Namespace string
	Key       string
	// If is a precondition on the key. A failed one gives ErrConflict, even if the key is
	// absent.
	If Precondition
	// Idempotency is as in Put.
	Idempotency string
}

// Encode checks the put and returns it as a command. It returns an
// InvalidError or ErrTooLarge when the put can never succeed.
func (p *Put) Encode() ([]byte, error) { return logcmd.EncodeWithMeta(p.command()) }

// command checks the put, and returns it encoded, with its idempotency metadata kept separate.
func (p *Put) command() ([]byte, logcmd.WriteMeta, error) {
	fields, err := p.fields()
	if err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	command, err := logcmd.Encode(logcmd.KindPut, fields, len(p.Value)+len(p.Key)+len(fields.MediaType))
	return command, logcmd.NewWriteMeta(p.Namespace, p.Idempotency, logcmd.KindPut, fields), err
}

// fields checks the put and returns it in its log format.
func (p *Put) fields() (*logcmd.Put, error) {
	fields := &logcmd.Put{
		Namespace: p.Namespace, Key: p.Key, Value: p.Value, MediaType: mediaTypeOrDefault(p.MediaType),
		IfKind: model.KindOf(p.If), IfRevision: model.OperandOf(p.If),
	}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return fields, CheckMediaType(fields.MediaType)
}

// Encode checks the delete and returns it as a command. It returns an
// InvalidError when the delete can never succeed.
func (d *Delete) Encode() ([]byte, error) { return logcmd.EncodeWithMeta(d.command()) }

func (d *Delete) command() ([]byte, logcmd.WriteMeta, error) {
	fields := logcmd.Delete{
		Namespace: d.Namespace, Key: d.Key, IfKind: model.KindOf(d.If), IfRevision: model.OperandOf(d.If),
	}
	if err := fields.Check(); err != nil {
		return nil, logcmd.WriteMeta{}, err
	}
	command, err := logcmd.Encode(logcmd.KindDelete, &fields, len(d.Key))
	return command, logcmd.NewWriteMeta(d.Namespace, d.Idempotency, logcmd.KindDelete, &fields), err
}

// Precondition is a condition on a key that Apply checks before a command takes effect.
// The zero value always holds.
//
// IfRevision, IfAbsent, IfExists and IfVersion make one. Its method Allows tests a revision.
type Precondition = model.Precondition

// IfRevision holds if the key's modification revision is revision. An absent key has
// revision 0.
func IfRevision(revision uint64) Precondition { return model.IfRevision(revision) }

// IfAbsent holds while the key doesn't exist.
func IfAbsent() Precondition { return model.IfAbsent() }

// IfExists holds while the key exists, whatever its revision.
func IfExists() Precondition { return model.IfExists() }

// IfVersion holds if the key's Entry.Version is version. An absent key has version 0. Only
// transactions accept it.
func IfVersion(version uint64) Precondition { return model.IfVersion(version) }

// PlainBytes returns the size of a command after decompression. Use it to limit the work or
// memory of applying a log.
func PlainBytes(command []byte) int { return logcmd.PlainBytes(command) }
