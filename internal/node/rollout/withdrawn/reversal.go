package withdrawn

// State returns withdrawn or undone.
func (r *Reversal) State() string { return r.state }

// IsRecent reports whether no rollout has completed since.
func (r *Reversal) IsRecent() bool { return len(r.completedSince) == 0 }
