package badgerlog_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

func TestSetKeysCannotTurnEncryptionOff(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir, oldKey)
	if err := l.SetKeys(nil); err == nil {
		t.Error("SetKeys(nil) = nil, want an error")
	}
	saveMarked(t, l, 1, true)
	noError(t, l.Close())
	if _, marked := hashFiles(t, dir); len(marked) != 0 {
		t.Errorf("files with plain data = %v, want none", marked)
	}
}

// Only Open marks a directory as encrypted. Without that mark, older releases mistake its data for corruption.
func TestSetKeysCannotTurnEncryptionOn(t *testing.T) {
	l := openKeyed(t, formatted(t))
	if err := l.SetKeys([]diskkey.Key{oldKey}); err == nil {
		t.Error("SetKeys() of a plain log = nil, want an error")
	}
	saveMarked(t, l, 1, true)
	wantKeyUse(t, l, badgerlog.Plain)
}

// A crash in the first start with a key can leave a directory that is marked as encrypted, but has no encrypted file.
func TestOpenCannotTurnEncryptionOff(t *testing.T) {
	encrypted, dir := formatted(t), formatted(t)
	noError(t, openKeyed(t, encrypted, oldKey).Close())
	noError(t, os.Rename(filepath.Join(encrypted, "identity"), filepath.Join(dir, "identity")))

	l, err := badgerlog.Open(dir, withKeys())
	if err == nil {
		noError(t, l.Close())
	}
	if !errors.Is(err, badgerlog.ErrKeyMissing) || !strings.Contains(err.Error(), "can't be turned off") {
		t.Errorf("Open() without keys = %v, want ErrKeyMissing because encryption can't be turned off", err)
	}
	wantKeyUse(t, openKeyed(t, dir, oldKey), oldKey.Fingerprint())
}
