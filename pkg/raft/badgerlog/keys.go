package badgerlog

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
)

// This file manages the encryption keys. To seal means to encrypt. The first key seals new data, and all keys
// decrypt. A segment (one of the Badger databases that the log is split into) keeps its key, so a new first key
// needs a new segment. The small watermark file is simply written again.

// keyring returns every key that this process was given, the current one first.
func (l *Log) keyring() keyring {
	if k := l.keys.Load(); k != nil {
		return *k
	}
	return nil
}

// SetKeys replaces the keys of an encrypted log. The first key seals what is written from
// now on. The log keeps former keys until it is closed, so its files stay readable.
func (l *Log) SetKeys(keys []diskkey.Key) error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	if len(keys) == 0 || len(l.keyring()) == 0 {
		return errors.New("set keys: encryption can't be turned on or off in an open log")
	}
	l.mu.Lock()
	next := keyring(slices.Clone(keys))
	for _, key := range l.keyring() {
		if !slices.Contains(next, key) {
			next = append(next, key)
		}
	}
	l.keys.Store(&next)
	l.mu.Unlock()
	return l.useFirstKey()
}

// useFirstKey seals the watermark with the first key, and begins a segment with it if
// needed. The log works without that segment, so a failure to begin it is only logged.
func (l *Log) useFirstKey() error {
	keys := l.keyring()
	if len(keys) == 0 {
		return nil
	}
	if err := l.failure.get(); err != nil {
		return err
	}
	if err := l.watermark.reseal(keys); err != nil {
		return l.failure.set(err)
	}
	l.mu.Lock()
	stale := l.active.sealer.fingerprint() != keys[0].Fingerprint()
	l.needsRotation = l.needsRotation || stale
	l.mu.Unlock()
	if !stale {
		return nil
	}
	if err := l.maintainSegments(); err != nil {
		l.options.Logger.Warn("can't begin a log segment with the first encryption key yet", "error", err)
	}
	return l.failure.get()
}

// checkKeys returns ErrKeyMissing unless the keys can decrypt the directory. It writes nothing. It ignores files
// that it can't read, because opening the log reports those.
func checkKeys(dir string, id Identity, keys []diskkey.Key) error {
	found := keyScan{neededOnly: true}
	found.scanDataDirectory(dir)
	have := diskkey.Fingerprints(keys)
	missing := slices.DeleteFunc(found.sorted(), func(f string) bool {
		return f == Plain || f == Unknown || slices.Contains(have, f)
	})
	given := "no key was given"
	if len(have) > 0 {
		given = "the given keys are " + strings.Join(have, ", ")
	}
	switch {
	case len(missing) > 0:
		return fmt.Errorf("%w: data directory %s needs the key with fingerprint %s, but %s; add it to the key file and start again; the data is unchanged",
			ErrKeyMissing, dir, strings.Join(missing, " and "), given)
	case len(keys) == 0 && hasSealedFormat(dir, id):
		return fmt.Errorf("%w: data directory %s is encrypted, but %s; encryption can't be turned off",
			ErrKeyMissing, dir, given)
	}
	return nil
}

// hasSealedFormat reports whether the identity file marks the directory as encrypted.
func hasSealedFormat(dir string, id Identity) bool {
	data, err := readAtMost(filepath.Join(dir, identityFile), identityBytesMax)
	return err == nil && bytes.Equal(data, id.encodeAs(sealedIdentityFormat))
}

// markEncrypted raises the format version in the identity file if the log has keys, so that older releases
// refuse the directory. It must run before anything is encrypted, because they would mistake encrypted data for
// corruption.
func (l *Log) markEncrypted() error {
	if len(l.keyring()) == 0 || hasSealedFormat(l.dir, l.identity) {
		return nil
	}
	return replaceFile(filepath.Join(l.dir, identityFile), l.identity.encodeAs(sealedIdentityFormat))
}
