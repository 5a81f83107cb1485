package config

import (
	"context"
	"fmt"
)

// FeatureLevel is the newest feature level that this program knows. A release
// that adds a command, or a layout of one, that the release before it can't read
// raises it; members of both can run together until the store's own level is
// raised through its settings.
const FeatureLevel = 8

// ChannelLevel is the feature level that adds channels.
const ChannelLevel = 5

// FloorLevel is the feature level that adds history floors and purges.
const FloorLevel = 5

// ReleaseLevel is the feature level that adds releases and large transactions.
const ReleaseLevel = 4

// AccessLevel is the feature level that adds access documents and authors.
const AccessLevel = 3

// dialectsLevel allows schemas of drafts other than 2020-12. A member that knows only
// level 1 can't compile them, and would refuse every write under their prefixes.
const dialectsLevel = 2

// checkLevel returns ErrFeatureLevel when an encoded command needs a higher level
// than the store's.
func checkLevel(command []byte, level uint64) error {
	if needed := commands[command[0]].layouts[command[1]-1].level; needed > level {
		return fmt.Errorf("%w: the command needs level %d, but the store is at level %d; upgrade all members, "+
			"then raise featureLevel in the settings",
			ErrFeatureLevel, needed, level)
	}
	return nil
}

// awaitSetup returns once a new store has its first level and settings.
func (s *Store) awaitSetup(ctx context.Context) error {
	if v := s.state.View(); s.beforeFirstWrite == nil || v.Revision != 0 || v.fault != nil {
		return nil
	}
	return s.beforeFirstWrite(ctx)
}

// checkDialect returns ErrFeatureLevel if the schema needs a higher level than the store's.
func (s *Store) checkDialect(ctx context.Context, schema *Schema) error {
	allowed := func() bool { return !schema.OtherDialect() || s.state.View().Settings.FeatureLevel >= dialectsLevel }
	if allowed() {
		return nil
	}
	// Another member may have just raised the level.
	if err := s.catchUp(ctx); err != nil || allowed() {
		return err
	}
	return fmt.Errorf("%w: this $schema needs level %[2]d; use draft 2020-12, or upgrade all members and set featureLevel "+
		"(conclave settings set --feature-level %[2]d), after which older releases can't run the store", ErrFeatureLevel, dialectsLevel)
}

// NewStateUpTo is NewState with maxLevel in place of FeatureLevel. It lets tests
// run members that know different levels in one process.
func NewStateUpTo(maxLevel uint64) *State {
	s := NewState()
	s.maxLevel = max(maxLevel, firstFeatureLevel)
	return s
}

// FirstLevel raises the feature level of a store at revision 0 and takes no
// revision. At any later revision its outcome is OutcomeConflict. Programs that
// know only level 1 don't know this command.
type FirstLevel struct {
	// Level is at least 2, and every member must know it.
	Level uint64
}

// firstLevelFields is a FirstLevel in the log. Append only.
type firstLevelFields struct {
	Level uint64
}

// Encode checks the level and returns the command.
func (l *FirstLevel) Encode() ([]byte, error) {
	fields := firstLevelFields{Level: l.Level}
	if err := fields.check(); err != nil {
		return nil, err
	}
	return encodeCommand(kindFirstLevel, &fields, 0)
}

func (f *firstLevelFields) check() error {
	if f.Level <= firstFeatureLevel {
		return invalid("settings", "the first feature level is %d and must be at least 2", f.Level)
	}
	return nil
}

func (s *State) firstLevel(f *firstLevelFields) Result {
	switch {
	case s.revision != 0:
		return Result{Outcome: OutcomeConflict, Revision: s.revision}
	case f.Level > s.maxLevel:
		s.fault = s.unknownLevel(f.Level)
		return Result{Outcome: OutcomeUnknownCommand}
	}
	s.settings.FeatureLevel = max(s.settings.FeatureLevel, f.Level)
	return Result{Outcome: OutcomeApplied}
}

// unknownLevel returns the fault of a state that is told to go beyond maxLevel.
func (s *State) unknownLevel(level uint64) error {
	return fmt.Errorf("apply index %d: %w: it raises the feature level to %d, but this version supports up to %d; upgrade this member",
		s.index+1, ErrUnknownCommand, level, s.maxLevel)
}
