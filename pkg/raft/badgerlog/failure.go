package badgerlog

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// ErrDamaged means that data on disk is corrupt. Every error caused by corruption wraps it. A new member must
// replace this one. Don't restore an older copy of the directory: it lacks votes and acknowledgements that the
// member has given.
var ErrDamaged = errors.New("the data on disk is damaged")

// ErrClosed is the error of every call after Close.
var ErrClosed = errors.New("the log is closed")

// corruptf returns a formatted error that wraps ErrDamaged.
func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// failure holds the log's first fatal error. Once it is set, the log accepts no more writes.
type failure struct {
	// done is closed by the first error.
	done chan struct{}

	mu     sync.Mutex
	err    error
	notify func(error)
}

func newFailure() *failure { return &failure{done: make(chan struct{})} }

// set records err unless an error is already recorded. It returns the recorded error.
func (f *failure) set(err error) error {
	f.mu.Lock()
	if f.err != nil {
		defer f.mu.Unlock()
		return f.err
	}
	f.err = err
	close(f.done)
	notify := f.notify
	f.mu.Unlock()
	if notify != nil {
		notify(err)
	}
	return err
}

func (f *failure) get() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// setCallback registers notify to receive the first error. If an error is already recorded, setCallback returns
// it, and notify is never called.
func (f *failure) setCallback(notify func(error)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.notify = notify
	return f.err
}

// badgerLogger forwards Badger's log output, and stops the log at any error message. Badger logs some errors
// without returning them: a failed memtable flush, a failed sync of the value log, and a corrupt table that it
// skips while opening.
type badgerLogger struct {
	logger  *slog.Logger
	failure *failure
}

var _ badger.Logger = badgerLogger{}

func (l badgerLogger) Errorf(format string, args ...any) {
	text := formatMessage(format, args)
	l.logger.Error("badger", "message", text)
	_ = l.failure.set(errors.New("badger: " + text))
}

func (l badgerLogger) Warningf(format string, args ...any) {
	l.logger.Warn("badger", "message", formatMessage(format, args))
}

// Infof and Debugf discard their messages. These describe Badger's internals, several times for each memtable.
func (l badgerLogger) Infof(string, ...any)  {}
func (l badgerLogger) Debugf(string, ...any) {}

func formatMessage(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}
