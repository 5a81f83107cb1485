package replica

// forkBackup tracks the saving of a forked member's state (see raft.ParkForked).
type forkBackup struct {
	// saving is true from Effects.SaveFork until the ForkSaved event.
	saving bool
	// pauseTicks counts down the backoff after a failure.
	pauseTicks int
}

func (f *forkBackup) tick() {
	f.pauseTicks = max(f.pauseTicks-1, 0)
}

// planForkBackup has a forked state saved once no other work uses it. A parked member starts no such
// work, so no event about the forked log can arrive after the leader's snapshot has replaced it.
func (l *Loop) planForkBackup() {
	if !l.core.ForkBackupDue() || l.forkBackup.saving || l.forkBackup.pauseTicks > 0 {
		return
	}
	if l.snapshots.busy || l.restoring != nil || l.restoreUnderWay {
		return
	}
	l.forkBackup.saving = true
	l.effects.SaveFork = true
}

// forkSaved handles the result of Effects.SaveFork.
func (l *Loop) forkSaved(e ForkSaved) {
	l.forkBackup.saving = false
	if e.Err != nil {
		l.forkBackup.pauseTicks = retrySnapshotTicks
		return
	}
	l.core.ForkBackupSaved()
	// These are indexes of the forked log, which may be longer than the leader's.
	l.snapshots.replayEnd = 0
	l.reclaim.trimmed = 0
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
