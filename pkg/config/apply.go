package config

import (
	"errors"
	"fmt"
)

// roomBytesMax is the most memory that is kept for the value of the next put.
const roomBytesMax = 256 << 10

// execute decodes a command and carries it out.
func (s *State) execute(index uint64, command []byte) Result {
	fields, err := decodeCommand(command, s.room, s.settings.FeatureLevel, s.maxLevel)
	if errors.Is(err, ErrUnknownCommand) {
		s.fault = fmt.Errorf("apply index %d: %w", index, err)
		return Result{Outcome: OutcomeUnknownCommand, Revision: s.revision}
	}
	if err != nil {
		return Result{Outcome: OutcomeMalformed, Revision: s.revision}
	}
	if s.outdated(commandKind(command[0]), fields) {
		return Result{Outcome: OutcomeAccessRace, Revision: s.revision}
	}
	s.turn.namespace, _ = fields.ruledBy()
	return fields.apply(s, index)
}

func (s *State) put(f *putFields) Result {
	if most := cap(f.Value); most > cap(s.room) && most <= roomBytesMax {
		s.room = f.Value
	}
	old := s.space(f.Namespace).get(f.Key)
	result := Result{Revision: s.revision, Current: old.revision()}
	if !(Precondition{f.IfKind, f.IfRevision}).holds(old) {
		result.Outcome = OutcomeConflict
		return result
	}
	next := s.successor(old, f.Key, f.Value, f.MediaType)
	result.Outcome = s.offer(f.Namespace, "", write{old: old, next: next})
	if result.Outcome == OutcomeApplied {
		result.Revision, result.Changes = s.revision, 1
		result.CreateRevision, result.Version = next.CreateRevision, next.Version
	}
	return result
}

func (s *State) delete(f *deleteFields) Result {
	old := s.space(f.Namespace).get(f.Key)
	result := Result{Revision: s.revision, Current: old.revision()}
	if !(Precondition{f.IfKind, f.IfRevision}).holds(old) {
		result.Outcome = OutcomeConflict
		return result
	}
	if old == nil {
		result.Outcome = OutcomeNotFound
		return result
	}
	result.Outcome = s.offer(f.Namespace, "", write{old: old, next: s.tombstone(old)})
	result.Revision, result.Changes = s.revision, 1
	return result
}
