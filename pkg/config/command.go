package config

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

// MaxCommandBytes is the size of the largest encoded command: 4 MiB.
const MaxCommandBytes = 4 << 20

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
	// identical later write gets the first one's result, even a refusal. The store keeps the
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

// putFields is a put in the log. Append only.
type putFields struct {
	Namespace  string
	Key        string
	Value      []byte
	MediaType  string
	IfKind     preconditionKind
	IfRevision uint64
}

// deleteFields is a delete in the log. Append only.
type deleteFields struct {
	Namespace  string
	Key        string
	IfKind     preconditionKind
	IfRevision uint64
}

// Encode checks the put and returns it as a command. It returns an
// InvalidError or ErrTooLarge when the put can never succeed.
func (p *Put) Encode() ([]byte, error) { return encodeGuarded(p.command()) }

func (p *Put) command() ([]byte, guard, error) {
	fields, err := p.fields()
	if err != nil {
		return nil, guard{}, err
	}
	command, err := encodeCommand(kindPut, fields, len(p.Value)+len(p.Key)+len(fields.MediaType))
	return command, newGuard(p.Namespace, p.Idempotency, kindPut, fields), err
}

// fields checks the put and returns what of it goes into the log.
func (p *Put) fields() (*putFields, error) {
	fields := &putFields{
		Namespace: p.Namespace, Key: p.Key, Value: p.Value, MediaType: mediaTypeOr(p.MediaType),
		IfKind: p.If.kind, IfRevision: p.If.number,
	}
	if err := fields.check(); err != nil {
		return nil, err
	}
	return fields, CheckMediaType(fields.MediaType)
}

// Encode checks the delete and returns it as a command. It returns an
// InvalidError when the delete can never succeed.
func (d *Delete) Encode() ([]byte, error) { return encodeGuarded(d.command()) }

func (d *Delete) command() ([]byte, guard, error) {
	fields := deleteFields{Namespace: d.Namespace, Key: d.Key, IfKind: d.If.kind, IfRevision: d.If.number}
	if err := fields.check(); err != nil {
		return nil, guard{}, err
	}
	command, err := encodeCommand(kindDelete, &fields, len(d.Key))
	return command, newGuard(d.Namespace, d.Idempotency, kindDelete, &fields), err
}

// encodeCommand encodes fields in the newest layout of their kind. variable is
// the number of bytes in long fields, to make room for all at once.
func encodeCommand(kind commandKind, fields any, variable int) ([]byte, error) {
	const fixed = 128 // headers, namespace and numbers
	buf := make([]byte, commandHeaderBytes, fixed+variable)
	buf[0], buf[1] = byte(kind), byte(len(commands[kind].layouts))
	buf, err := appendEncoded(buf, fields)
	if err != nil {
		return nil, err
	}
	if len(buf) > MaxCommandBytes {
		return nil, tooLarge(len(buf))
	}
	return buf, nil
}

func tooLarge(bytes int) error {
	return fmt.Errorf("%w: the command has %d bytes; the limit is %d", ErrTooLarge, bytes, MaxCommandBytes)
}

// decodeCommand returns the fields of the command that data holds, checked. The value of a put may lie in room.
// Its error is ErrUnknownCommand or ErrMalformedCommand. A command above the store's level is
// unknown, as it is to the older members.
func decodeCommand(data, room []byte, level, maxLevel uint64) (commandFields, error) {
	if len(data) < commandHeaderBytes || len(data) > MaxCommandBytes {
		return nil, fmt.Errorf("%w: it has %d bytes", ErrMalformedCommand, len(data))
	}
	kind, version := commandKind(data[0]), int(data[1])
	row := &commands[kind]
	if version == 0 || version > len(row.layouts) || kind == kindFirstLevel && maxLevel == firstFeatureLevel ||
		row.layouts[version-1].level > level {
		return nil, fmt.Errorf("%w: kind %d, version %d", ErrUnknownCommand, kind, version)
	}
	fields, layout, array := row.fields(), row.layouts[version-1], data[commandHeaderBytes:]
	if put, ok := fields.(*putFields); ok {
		put.Value = room[:0]
	}
	var err error
	if txn, ok := fields.(*txnFields); ok {
		err = txn.decode(array, layout.length, layout.level)
	} else {
		err = decodeFields(array, layout.length, fields)
	}
	if channel, ok := fields.(*channelFields); ok && err == nil {
		err = channel.checkLayout(layout.level)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformedCommand, err)
	}
	if err := fields.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformedCommand, err)
	}
	return fields, nil
}

// check repeats in Apply what Encode checked, as far as all releases agree.
func (f *putFields) check() error {
	if err := checkTarget(f.Namespace, f.Key, f.IfKind); err != nil {
		return err
	}
	if err := document.CheckSize(f.Value); err != nil {
		return err
	}
	return checkMediaTypeBytes(f.MediaType)
}

func (f *deleteFields) check() error { return checkTarget(f.Namespace, f.Key, f.IfKind) }

func checkTarget(namespace, key string, condition preconditionKind) error {
	if err := CheckNamespace(namespace); err != nil {
		return err
	}
	if err := CheckKey(key); err != nil {
		return err
	}
	return checkCondition(condition)
}

func checkCondition(condition preconditionKind) error {
	if condition >= conditionEnd {
		return invalid("precondition", "kind %d is unknown", condition)
	}
	return nil
}
