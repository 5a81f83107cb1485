package backup

import (
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// restorePoint is the value of --at.
type restorePoint struct{ command.Point }

// resolve returns the revision that a namespace in a backup had at the point.
func (p *restorePoint) resolve(l *loadedBackup, namespace string) (uint64, error) {
	switch {
	case p.String() == "":
		return l.Revision, nil
	case p.Time.After(l.Time):
		return 0, fmt.Errorf("--at %s: the backup was taken earlier, at %s; omit --at or use a newer backup",
			p, l.Time.Format(time.RFC3339Nano))
	case !p.Time.IsZero():
		return p.resolveTime(l, namespace)
	case l.view.CheckRevisionIn(namespace, p.Revision) != nil:
		return 0, fmt.Errorf("--at %s: the backup lacks this revision; its history runs from %d to %d",
			p, l.view.Floor(namespace), l.Revision)
	}
	return p.Revision, nil
}

func (p *restorePoint) resolveTime(l *loadedBackup, namespace string) (uint64, error) {
	revision, err := l.view.RevisionAtTimeIn(namespace, p.Time)
	if err != nil {
		return 0, fmt.Errorf("--at: %w, or use an older backup", err)
	}
	return revision, nil
}
