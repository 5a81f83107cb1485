package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// asidePrefix starts the directory name of a corrupt log that was set aside. A sequence number follows.
	asidePrefix = logDirectory + ".damaged-"
	// maxAsideLogs is the number of set-aside logs to keep.
	maxAsideLogs = 2
)

// setAside renames the directory of an unusable log, so that an operator can inspect it and an empty log can
// replace it. The watermark file stays, because it records which entries the member has lost.
func (l *Log) setAside(reason error) error {
	numbers, err := l.asideNumbers()
	if err != nil {
		return err
	}
	number := 1
	if len(numbers) > 0 {
		number = numbers[len(numbers)-1] + 1
	}
	to := l.asidePath(number)
	if err := moveFile(filepath.Join(l.dir, logDirectory), to); err != nil {
		return fmt.Errorf("set the damaged log aside: %w", err)
	}
	l.options.Logger.Error("the log is unusable; it was set aside and replaced by an empty one",
		"directory", to, "error", reason)
	numbers = append(numbers, number)
	surplus := max(len(numbers)-maxAsideLogs, 0)
	for _, older := range numbers[:surplus] {
		err = errors.Join(err, os.RemoveAll(l.asidePath(older)))
	}
	if err != nil {
		l.options.Logger.Warn("an older log that was set aside can't be removed", "error", err)
	}
	// Reset all state from the old log, including any error that Badger logged about it.
	l.failure = newFailure()
	l.head = head{}
	l.base = base{}
	l.recordedEnd = position{}
	l.active, l.segments = nil, nil
	l.view.Store(nil)
	l.state = raft.State{}
	return nil
}

// SetAside lists the directories of corrupt logs that Open moved away, oldest first.
func (l *Log) SetAside() []string {
	numbers, err := l.asideNumbers()
	if err != nil {
		l.options.Logger.Warn("the data directory can't be read", "error", err)
	}
	var names []string
	for _, number := range numbers {
		names = append(names, filepath.Base(l.asidePath(number)))
	}
	return names
}

func (l *Log) asidePath(number int) string {
	return filepath.Join(l.dir, asidePrefix+strconv.Itoa(number))
}

// asideNumbers returns the sequence numbers of the set-aside logs, in ascending order.
func (l *Log) asideNumbers() ([]int, error) {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		digits, ok := strings.CutPrefix(e.Name(), asidePrefix)
		if number, err := strconv.Atoi(digits); ok && err == nil {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}
