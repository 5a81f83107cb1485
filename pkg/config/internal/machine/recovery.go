package machine

import (
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// After a forced recovery or the restore of a backup, clients may have seen revisions that this state lacks. The
// store must not reuse their numbers for other content, so both operations make the revision jump far ahead.

// applyRecover skips all revisions that lost members may have issued, and makes earlier history unreadable.
func (m *Machine) applyRecover(f *logcmd.Recover) model.Result {
	// The time in microseconds grows faster than any cluster writes, so it serves as a second lower bound.
	next := max(m.revision+mvcc.RevisionGap, f.TimeMicros)
	if next > model.MaxRevision {
		// Only millions of recoveries can exhaust the revision numbers.
		return model.Result{Outcome: model.OutcomeMalformed, Revision: m.revision}
	}
	m.revision = next
	// History restarts here, because lost members may have used the skipped revisions.
	m.history.Oldest = next
	m.changes.Overflow() // Wake all watchers, because the revision jumped.
	return model.Result{Outcome: model.OutcomeApplied, Revision: m.revision}
}

// Reopen skips the revisions that a backup's old cluster may have issued; see config.State.Reopen.
func (m *Machine) Reopen(timeMicros uint64) error {
	if err := (&logcmd.Recover{TimeMicros: timeMicros}).Check(); err != nil {
		return err
	}
	// One backup may be restored twice, and the two clusters must not issue the same revisions. The time since
	// the backup's last revision differs between the restores, so add it to the jump.
	next := max(m.revision+mvcc.RevisionGap+m.idleMicros(timeMicros), timeMicros)
	if next > model.MaxRevision {
		return input.Invalidf("revision", "%d leaves no room for a new cluster's revisions", m.revision)
	}
	m.revision = next
	m.index++
	m.current = applyContext{stamp: Stamp{TimeMillis: timeMicros / 1000}}
	m.recordRevision(&mvcc.PackedRevision{Reason: mvcc.ReopenReason})
	// The sessions deduplicated the proposals of the old cluster's members.
	clear(m.sessions)
	m.changes.Overflow()
	return nil
}

// idleMicros returns the time since the last revision. If that time is unknown, it returns
// another number that grows with the clock.
func (m *Machine) idleMicros(nowMicros uint64) uint64 {
	if last, ok := m.history.Journal.Get(m.revision); ok && last.TimeMillis != 0 && last.TimeMillis <= nowMicros/1000 {
		return nowMicros - last.TimeMillis*1000
	}
	return nowMicros % mvcc.RevisionGap
}
