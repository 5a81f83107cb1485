package badgerlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
)

// CheckDirectory returns an error if the log's directory was emptied, moved or replaced since Open.
// Save still succeeds then, because it writes to open files, but a restart loses the writes.
// CheckDirectory costs four system calls. It doesn't check every file.
func (l *Log) CheckDirectory() error {
	// The log keeps the watermark file open, so a different file at its path shows a replacement.
	watermark := filepath.Join(l.dir, watermarkName)
	info, err := os.Stat(watermark)
	isReplaced := err == nil && !os.SameFile(info, l.watermark.opened)
	if isReplaced || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s was deleted or replaced", watermark)
	}
	for _, name := range []string{identityFile, snapshotDirectory} {
		if path := filepath.Join(l.dir, name); isMissing(path) {
			return fmt.Errorf("%s was deleted", path)
		}
	}
	segmentDir := l.view.Load().newest().segment.dir
	manifest := filepath.Join(segmentDir, badger.ManifestFilename)
	// The log itself may have added a segment and removed this one in the meantime.
	if isMissing(manifest) && l.view.Load().newest().segment.dir == segmentDir {
		return fmt.Errorf("%s was deleted", manifest)
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
