package logcmd

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// An encoded command is a byte for its kind, a byte for the version of its layout (its list of fields), and a
// msgpack array. Table lists the layouts of each kind. A feature level is a store-wide version that gates new
// commands, so that old and new members can run together.

// Encode encodes fields in the newest layout of their kind. sizeHint is the total size of the long fields, and
// is used to preallocate the buffer.
func Encode(kind Kind, fields any, sizeHint int) ([]byte, error) {
	const fixed = 128 // headers, namespace and numbers
	buf := make([]byte, commandHeaderBytes, fixed+sizeHint)
	buf[0] = byte(kind)
	buf[1] = byte(len(Table[kind].Layouts))
	buf, err := codec.AppendMsgpack(buf, fields)
	if err != nil {
		return nil, err
	}
	if len(buf) > model.MaxCommandBytes {
		return nil, TooLargeError(len(buf))
	}
	return buf, nil
}

// TooLargeError returns the ErrTooLarge for a command of that many bytes.
func TooLargeError(bytes int) error {
	return fmt.Errorf("%w: the command has %d bytes; the limit is %d", input.ErrTooLarge, bytes, model.MaxCommandBytes)
}

// Decode decodes and checks a command. The value of a put may use valueBuffer's memory. level is the store's
// feature level. maxLevel is the newest level that the member accepts.
//
// The error is ErrUnknownCommand or ErrMalformedCommand. A command above the store's level counts as unknown, as
// it does on older members.
func Decode(data, valueBuffer []byte, level, maxLevel uint64) (Command, error) {
	if len(data) < commandHeaderBytes || len(data) > model.MaxCommandBytes {
		return nil, fmt.Errorf("%w: it has %d bytes", model.ErrMalformedCommand, len(data))
	}
	kind := Kind(data[0])
	version := int(data[1])
	if !isKnown(kind, version, level, maxLevel) {
		return nil, fmt.Errorf("%w: kind %d, version %d", model.ErrUnknownCommand, kind, version)
	}
	row := &Table[kind]
	fields := row.New()
	layout := row.Layouts[version-1]
	array := data[commandHeaderBytes:]
	if put, ok := fields.(*Put); ok {
		put.Value = valueBuffer[:0]
	}
	var err error
	// A transaction has its own decoder, which limits the lengths of its lists.
	if txn, ok := fields.(*Txn); ok {
		err = txn.decode(array, layout.length, layout.Level)
	} else {
		err = codec.DecodeFields(array, layout.length, fields)
	}
	if set, ok := fields.(*SetChannel); ok && err == nil {
		err = set.checkLayout(layout.Level)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrMalformedCommand, err)
	}
	if err := fields.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrMalformedCommand, err)
	}
	return fields, nil
}

// isKnown reports whether a member that accepts levels up to maxLevel knows a layout, in a store at level.
func isKnown(kind Kind, version int, level, maxLevel uint64) bool {
	layouts := Table[kind].Layouts
	if version == 0 || version > len(layouts) {
		return false
	}
	// KindFirstLevel raises the level of a new store, so Table must allow it at level 1. But programs that knew
	// only level 1 didn't have it, so it is unknown to a member with that maxLevel.
	if kind == KindFirstLevel && maxLevel == feature.FirstLevel {
		return false
	}
	return layouts[version-1].Level <= level
}
