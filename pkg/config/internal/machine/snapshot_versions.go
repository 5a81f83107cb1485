package machine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file writes and reads the entries of releases. From feature.RetentionLevel on, only the oldest release of a
// namespace that holds a version has its entry. Later releases have a reference:
//
//	Revision | Index
//
// A reference omits the key, which may be far longer than the bytes that the quota charges for a reference.

// writtenVersions holds the versions that a snapshot has written for the releases of one namespace.
type writtenVersions map[mvcc.Position]struct{}

// write writes an entry of a release, or a reference if the entry was written before. If w is nil, it always writes
// the entry.
func (w writtenVersions) write(out *frameWriter, key string, p mvcc.PackedEntry) error {
	if w != nil {
		position := p.Position()
		if _, written := w[position]; written {
			payload := binary.AppendUvarint(out.begin(frameReference), position.Revision)
			return out.writePayload(binary.AppendUvarint(payload, position.Index))
		}
		w[position] = struct{}{}
	}
	return out.writePayload(appendEntry(out.begin(frameEntry), key, p))
}

// readReleasedEntry reads an entry of a release that copies revision. known holds the versions of the namespace's
// earlier releases, and is empty below feature.RetentionLevel.
func (r *frameReader) readReleasedEntry(
	known *mvcc.ReleasedVersions, revision uint64,
) (key string, entry mvcc.PackedEntry, err error) {
	kind, fields, err := r.readFrame()
	if err != nil {
		return "", nil, err
	}
	if kind == frameReference {
		in := codec.Reader{Rest: fields}
		position := mvcc.Position{Revision: in.Uvarint(), Index: in.Uvarint()}
		v := known.Find(position)
		if v == nil || v.Revision > revision || in.Malformed || len(in.Rest) > 0 {
			return "", nil, fmt.Errorf("%w: no earlier release has change %d of revision %d", model.ErrBadSnapshot,
				position.Index, position.Revision)
		}
		return v.Key, v.Entry, nil
	}
	key, entry, err = readEntry(fields, revision)
	if err != nil {
		return "", nil, err
	}
	isLiveEntry := kind == frameEntry && entry != nil && !entry.Deleted()
	if !isLiveEntry || known.Find(entry.Position()) != nil {
		return "", nil, fmt.Errorf("%w: a frame of kind %q is no new version of key %q", model.ErrBadSnapshot, kind, key)
	}
	return key, bytes.Clone(entry), nil
}

// hashReleasedVersions hashes each version in the releases once. If the scrub hashed a value for each reference,
// the quota would no longer bound a round. After a whole namespace, the cursor's at is MaxUint64.
func (s *scrubber) hashReleasedVersions() {
	from := s.machine.scrub
	s.machine.namespaces.Ascend(from.namespace, func(name string, ns *mvcc.Namespace) bool {
		var start mvcc.Position
		if name == from.namespace {
			start = from.nextPosition()
		}
		for v := range ns.Released.From(start) {
			s.addNumbers(uint64(v.Releases))
			s.addTexts(name, v.Key)
			s.addBytes(v.Entry)
			if !s.advance(cursorAtPosition(name, v.Position), len(v.Entry)) {
				return false
			}
		}
		return s.advance(scrubCursor{namespace: name, at: math.MaxUint64}, 0)
	})
}
