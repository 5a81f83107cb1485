package backup

import (
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// restorePoint is the value of --at: a revision or a time in the backup's history. Without the flag, it stands
// for the backup's last revision.
type restorePoint struct{ command.Point }

// resolve returns the revision that a namespace in a backup had at the point.
func (p *restorePoint) resolve(loaded *loadedBackup, namespace string) (uint64, error) {
	switch {
	case p.String() == "":
		return loaded.Revision, nil
	case p.Time.After(loaded.Time):
		return 0, fmt.Errorf("--at %s: the backup was taken earlier, at %s; omit --at or use a newer backup",
			p, loaded.Time.Format(time.RFC3339Nano))
	case !p.Time.IsZero():
		return p.resolveTime(loaded, namespace)
	case loaded.view.CheckRevisionIn(namespace, p.Revision) != nil:
		return 0, fmt.Errorf("--at %s: the backup lacks this revision; its history runs from %d to %d",
			p, loaded.view.Floor(namespace), loaded.Revision)
	}
	return p.Revision, nil
}

func (p *restorePoint) resolveTime(loaded *loadedBackup, namespace string) (uint64, error) {
	revision, err := loaded.view.RevisionIn(namespace, p.Time)
	if err != nil {
		return 0, fmt.Errorf("--at: %w, or use an older backup", err)
	}
	return revision, nil
}
