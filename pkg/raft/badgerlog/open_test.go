package badgerlog

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// A fault of the machine can hit all members at once. If each set its log aside, the cluster would lose its data.
func TestOpenKeepsTheLogAfterASystemError(t *testing.T) {
	for name, failingOptions := range map[string]func(string, badger.Logger) badger.Options{
		"returned": func(dir string, logger badger.Logger) badger.Options {
			tooLong := dir + "/" + strings.Repeat("x", 300)
			return smallTables(dir, logger).WithValueDir(tooLong)
		},
		"logged": func(dir string, logger badger.Logger) badger.Options {
			logger.Errorf("error flushing memtable to disk: %v, retrying", unix.ENOSPC)
			return smallTables(dir, logger)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := openSmall(t, Options{})
			save(t, l, raft.Write{Entries: commands(0, 1, 10, 10)})
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			options := Options{Logger: slog.New(slog.DiscardHandler)}
			if _, err := open(l.dir, options, failingOptions); err == nil || errors.Is(err, ErrDamaged) {
				t.Fatalf("open during the fault = %v, want an error other than ErrDamaged", err)
			}
			l, err := open(l.dir, options, smallTables)
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			if l.state.Last != 10 || l.state.Faulty || len(l.SetAside()) > 0 {
				t.Errorf("after the fault: last index %d, faulty %t, set aside %v; want 10, false and none",
					l.state.Last, l.state.Faulty, l.SetAside())
			}
		})
	}
}

func TestIsSystemError(t *testing.T) {
	for cause, want := range map[error]bool{
		unix.ENOSPC:        true,
		unix.EIO:           true,
		unix.EFBIG:         true,
		unix.ESTALE:        true,
		unix.ETIMEDOUT:     true,
		unix.ENOTCONN:      true,
		errDirectoryLocked: true,
		unix.ENOENT:        false,
		unix.EINVAL:        false,

		errors.New("manifest has checksum mismatch"): false,
	} {
		// Badger keeps only the text of an error.
		err := fmt.Errorf("while opening memtables err: %s", cause.Error())
		if got := isSystemError(err); got != want {
			t.Errorf("isSystemError(%q) = %t, want %t", err, got, want)
		}
	}
}
