package replica

// forkBackup tracks the backup of a forked member's state. A member is forked if its log has another history
// than the leader's (see raft.ParkForked).
type forkBackup struct {
	// saving is true from Effects.SaveFork until the ForkSaved event.
	saving bool
	// backoffTicks counts down the backoff after a failure.
	backoffTicks int
}

func (f *forkBackup) tick() {
	f.backoffTicks = max(f.backoffTicks-1, 0)
}

// planForkBackup requests the backup once no snapshot, trim or restore is running. A forked member starts no
// more of those, so no event about the forked log can arrive after the leader's snapshot has replaced it.
func (l *Loop) planForkBackup() {
	if !l.core.ForkBackupDue() || l.forkBackup.saving || l.forkBackup.backoffTicks > 0 {
		return
	}
	if l.snapshots.inProgress || l.hasUnfinishedRestore() {
		return
	}
	l.forkBackup.saving = true
	l.effects.SaveFork = true
}

// handleForkSaved handles the result of Effects.SaveFork.
func (l *Loop) handleForkSaved(e ForkSaved) {
	l.forkBackup.saving = false
	if e.Err != nil {
		l.forkBackup.backoffTicks = retrySnapshotTicks
		return
	}
	l.core.ForkBackupSaved()
	// Forget these indexes. They refer to the forked log, which may be longer than the leader's, and could delay
	// later snapshots and trims.
	l.snapshots.replayEnd = 0
	l.reclaim.trimmedIndex = 0
	l.reclaim.startIndex = 0
}

// saveFork calls Options.SaveFork, if it is set.
func (r *Replica) saveFork() error {
	if r.options.SaveFork == nil {
		return nil
	}
	err := r.options.SaveFork()
	if err != nil {
		r.options.Logger.Error("the forked state can't be saved; the member stays parked and retries", "error", err)
	}
	return err
}
