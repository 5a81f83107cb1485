package badgerlog

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"
)

const (
	logDirectory      = "log"
	snapshotDirectory = "snapshots"
)

// Open opens the log in a formatted directory. It reads and verifies the whole log, so a
// longer log takes longer. If the log has lost saved entries, State reports the member as
// faulty. If no part is usable, Open first moves the log aside.
//
// The error names the directory and a remedy. It is ErrNotFormatted for an empty directory,
// and wraps ErrDamaged if the member must be replaced. If it wraps ErrKeyMissing, Open has
// changed nothing.
func Open(dir string, options Options) (*Log, error) {
	return open(dir, options, badgerOptions)
}

// open is Open with another way to make Badger's options, for tests that want
// small tables.
func open(dir string, options Options, badgerOptions func(string, badger.Logger) badger.Options) (*Log, error) {
	if err := options.Validate(); err != nil {
		return nil, err
	}
	options = options.withDefaults()
	identity, err := ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	if options.ClusterID != "" && options.ClusterID != identity.ClusterID {
		return nil, fmt.Errorf("data directory %s belongs to cluster %q, not %q: name the directory of this cluster's member, or an empty one",
			dir, identity.ClusterID, options.ClusterID)
	}
	if err := checkKeys(dir, identity, options.Keys); err != nil {
		return nil, err
	}
	lock, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	l := &Log{
		dir:      dir,
		identity: identity,
		options:  options,
		lock:     lock,
		failure:  newFailure(),
		closing:  make(chan struct{}),
		tend:     make(chan struct{}, 1),
		chain:    newChainer(),

		badgerOptions: badgerOptions,
	}
	l.afterReads = time.AfterFunc(math.MaxInt64, l.tendSoon)
	l.headroom.Store(math.MaxInt64)
	l.keys.Store(new(keyring(slices.Clone(options.Keys))))
	l.boot, err = countStart(dir, options.StartTime)
	if err == nil || (options.ForRecovery && errors.Is(err, ErrDamaged)) {
		err = l.removeRecovery()
	}
	if err == nil {
		err = l.raiseFormat()
	}
	if err == nil {
		err = l.start()
	}
	if err != nil {
		l.afterReads.Stop()
		if errors.Is(err, ErrDamaged) && !options.ForRecovery {
			err = fmt.Errorf("%w; replace this member by one with an empty directory; an older copy of the directory would have forgotten votes that were given", err)
		}
		return nil, errors.Join(fmt.Errorf("open log %s: %w", dir, err), lock.Close())
	}
	return l, nil
}

// start opens the watermark and the log, and sets the log aside when nothing of
// it can be used.
func (l *Log) start() (err error) {
	if err := makeDirectory(filepath.Join(l.dir, snapshotDirectory)); err != nil {
		return err
	}
	var warning error
	if l.mark, warning, err = openWatermark(l.dir, l.identity, l.keyring()); err != nil {
		return err
	}
	if warning != nil {
		l.options.Logger.Error("one watermark slot is unusable; using the other", "error", warning)
	}
	err = l.openBadger()
	if errors.Is(err, ErrDamaged) && !errors.Is(err, errStillOpen) {
		if err = l.setAside(err); err == nil {
			err = l.openBadger()
		}
	}
	if err != nil {
		return errors.Join(err, l.mark.close())
	}
	if err := l.useFirstKey(); err != nil {
		return errors.Join(err, l.closeBadger(), l.mark.close())
	}
	l.background.Go(l.keepWatermark)
	l.background.Go(l.keepSegments)
	l.afterReads.Reset(2 * readQuiet) // Every table was read.
	return nil
}

// openBadger opens all segments and reads everything. An ErrDamaged means that nothing
// of the log can be used; what ails the machine is another error.
func (l *Log) openBadger() error {
	dir := filepath.Join(l.dir, logDirectory)
	if err := makeDirectory(dir); err != nil {
		return err
	}
	numbers, err := segmentNumbers(dir)
	if len(numbers) == 0 {
		numbers = []int{1}
	}
	for _, number := range numbers {
		if err == nil {
			err = l.addSegment(number)
		}
	}
	if err == nil {
		// Badger may print that it leaves a damaged table out, and go on.
		if err = l.failure.get(); err != nil {
			err = damaged("%v", err)
		} else {
			err = l.load()
		}
	}
	if err == nil {
		err = l.failure.arm(l.options.OnFailure)
	}
	if err != nil {
		return errors.Join(err, l.closeBadger())
	}
	return nil
}

// openOrPanic opens Badger, which trusts some of what it reads: a panic means
// that the files hold what it never wrote.
func openOrPanic(options badger.Options) (db *badger.DB, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return badger.Open(options)
}

// withoutManifest refuses a directory whose manifest is gone: Badger would take
// it for a new one and remove its tables.
func withoutManifest(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, badger.ManifestFilename)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, pattern := range []string{"*.sst", "*.mem"} {
		// The pattern is sound, so there is no error.
		if names, _ := namesIn(dir, pattern); len(names) > 0 {
			return damaged("badger: there is %s but no manifest", names[0])
		}
	}
	return nil
}

// removeUnborn removes write-ahead and value logs of no length. Badger makes each with
// no length and then gives it its full one; a process that ended in between leaves one
// that Badger refuses to open, and the whole directory with it, though nothing was
// ever in it. Should such a file have held something, the watermark tells.
func removeUnborn(dir string) error {
	for _, pattern := range []string{"*.mem", "*.vlog"} {
		names, _ := namesIn(dir, pattern) // the pattern is sound, so there is no error
		for _, name := range names {
			path := filepath.Join(dir, name)
			info, err := os.Stat(path)
			if err == nil && info.Size() == 0 {
				err = errors.Join(os.Remove(path), syncDirectory(dir))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// errDirectoryTaken has Badger's words for a directory that another process holds.
var errDirectoryTaken = errors.New("Cannot acquire directory lock") //nolint:staticcheck // not ours to spell

// machineErrors are failures of the machine, or of how it is set up. They say
// nothing about what lies on the disk.
var machineErrors = []error{
	unix.EACCES, unix.EPERM, unix.EROFS, unix.ENOSPC, unix.EDQUOT, unix.EMFILE, unix.ENFILE,
	unix.ENOMEM, unix.EAGAIN, unix.EIO, errDirectoryTaken,
}

// ofMachine tells whether an error of Badger is one of them. Badger passes on
// the text of an error, not the error itself.
func ofMachine(err error) bool {
	return slices.ContainsFunc(machineErrors, func(known error) bool {
		return strings.Contains(err.Error(), known.Error())
	})
}
