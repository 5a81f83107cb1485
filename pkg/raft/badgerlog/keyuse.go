package badgerlog

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file finds out which encryption keys the files on disk still need, so that an operator knows when an old
// key can be discarded. Each sealed (encrypted) file has an unencrypted label with its key's fingerprint. The
// first key is the key that seals new data.

// Plain and Unknown stand in KeyUse for files without a fingerprint.
const (
	// Plain means that a file is not encrypted.
	Plain = "none"
	// Unknown means that the part of a file that names its key is corrupt.
	Unknown = "unknown"
)

// KeyUse says which keys the files in the data directory are sealed with.
type KeyUse struct {
	// Fingerprints lists the keys that the log, the snapshots, the fork backups and the watermark use, sorted.
	Fingerprints []string
	// Leftovers names the directories of earlier logs (corrupt, or from before a recovery) that hold files which
	// are not sealed with the first key. No rewrite changes them, and Open needs none of their keys.
	Leftovers []string
}

// KeyUse reads the label of every file, including files that are being written or removed.
func (l *Log) KeyUse() (KeyUse, error) {
	if err := l.beginCall(); err != nil {
		return KeyUse{}, err
	}
	defer l.endCall()
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	scan := l.scanKeys()
	use := KeyUse{Fingerprints: scan.sorted()}
	// The user may discard any key that isn't reported. Sync the removals first, so that a power cut can't bring
	// back a file that needs such a key.
	if scan.err == nil && !slices.Equal(use.Fingerprints, l.syncedFingerprints) {
		scan.err = l.syncRemovals()
		if scan.err == nil {
			l.syncedFingerprints = slices.Clone(use.Fingerprints)
		}
	}
	currentFingerprint := Plain
	if keys := l.keyring(); len(keys) > 0 {
		currentFingerprint = keys[0].Fingerprint()
	}
	for _, name := range scan.list(l.dir) {
		leftover := scanLeftover(l.dir, name)
		delete(leftover.found, currentFingerprint)
		if len(leftover.found) > 0 || leftover.err != nil {
			use.Leftovers = append(use.Leftovers, name)
		}
	}
	if scan.err != nil {
		return use, fmt.Errorf("read the labels in %s: %w", l.dir, scan.err)
	}
	return use, nil
}

// scanKeys scans the data directory and the fork backups. A scan misses a file that is renamed meanwhile, so
// scanKeys starts over if a file has vanished.
func (l *Log) scanKeys() keyScan {
	const maxAttempts = 5
	var scan keyScan
	for range maxAttempts {
		scan = keyScan{}
		scan.scanDataDirectory(l.dir)
		for _, backup := range l.ForkBackups() {
			scan.scanSnapshot(backup.Path)
		}
		if !errors.Is(scan.err, os.ErrNotExist) {
			break
		}
	}
	return scan
}

// scanLeftover scans an entry of the data directory if it holds an earlier log. Otherwise it finds nothing.
func scanLeftover(dataDir, name string) keyScan {
	var scan keyScan
	path := filepath.Join(dataDir, name)
	switch {
	case strings.HasPrefix(name, asidePrefix):
		// A corrupt log that was set aside.
		scan.scanSegments(path)
	case strings.HasPrefix(name, preRecoveryPrefix):
		// A data directory from before a recovery, which may contain set-aside logs of its own.
		scan.scanDataDirectory(path)
		for _, inner := range scan.list(path) {
			if strings.HasPrefix(inner, asidePrefix) {
				scan.scanSegments(filepath.Join(path, inner))
			}
		}
	}
	return scan
}

// keyScan lists files and collects the fingerprints of their keys. It accumulates errors in err and continues.
type keyScan struct {
	// neededOnly skips the files that Open removes unread.
	neededOnly bool
	// found is the set of fingerprints, which may include Plain and Unknown.
	found map[string]bool
	err   error
}

func (s *keyScan) sorted() []string { return slices.Sorted(maps.Keys(s.found)) }

// add records the result of reading one label. A corrupt label counts as Unknown.
func (s *keyScan) add(fingerprint string, err error) {
	if errors.Is(err, ErrDamaged) {
		fingerprint = Unknown
	} else if err != nil {
		s.err = errors.Join(s.err, err)
		return
	}
	if s.found == nil {
		s.found = map[string]bool{}
	}
	s.found[fingerprint] = true
}

// list returns the names in a directory.
func (s *keyScan) list(dir string) (names []string) {
	entries, err := os.ReadDir(dir)
	s.err = errors.Join(s.err, err)
	for _, e := range entries {
		ext := filepath.Ext(e.Name())
		if s.neededOnly && (ext == tempSuffix || ext == receivedSuffix) {
			continue
		}
		names = append(names, e.Name())
	}
	return names
}

func (s *keyScan) scanDataDirectory(dir string) {
	s.scanWatermark(filepath.Join(dir, watermarkName))
	s.scanSegments(filepath.Join(dir, logDirectory))
	for _, name := range s.list(filepath.Join(dir, snapshotDirectory)) {
		if ext := filepath.Ext(name); ext == snapshotSuffix || ext == receivedSuffix || ext == tempSuffix {
			s.scanSnapshot(filepath.Join(dir, snapshotDirectory, name))
		}
	}
}

// scanWatermark records the keys of the two copies (slots) in the watermark file. It skips a slot that is
// corrupt, or torn by a concurrent write, because the next write replaces that slot.
func (s *keyScan) scanWatermark(path string) {
	data, err := os.ReadFile(path)
	s.err = errors.Join(s.err, err)
	for at := 0; at <= slotSpacing && at+slotBytes <= len(data); at += slotSpacing {
		slot := data[at : at+slotBytes]
		if l, ok := labelOfSlot(slot); ok {
			s.add(l.fingerprint(), nil)
		} else if isIntact(slot, slotBytes) {
			s.add(Plain, nil)
		}
	}
}

// scanSegments records the key of each segment in dir. A segment without a label counts as Plain, unless it is
// still being created: it is then empty, or holds only its unfinished label.
func (s *keyScan) scanSegments(dir string) {
	for _, name := range s.list(dir) {
		if _, ok := parseSegmentNumber(name); !ok {
			continue
		}
		l, err := readLabel(filepath.Join(dir, name))
		if !errors.Is(err, os.ErrNotExist) {
			s.add(l.fingerprint(), err)
			continue
		}
		files := s.list(filepath.Join(dir, name))
		hasData := slices.ContainsFunc(files, func(file string) bool { return file != labelFile+tempSuffix })
		if hasData {
			s.add(Plain, nil)
		}
	}
}

func (s *keyScan) scanSnapshot(path string) {
	f, err := os.Open(path)
	if err != nil {
		s.add("", err)
		return
	}
	defer f.Close()
	switch h, err := readSnapshotHeader(f); {
	case errors.Is(err, ErrDamaged) && filepath.Ext(path) == tempSuffix: // Its header is being written.
	case h.label == nil:
		s.add(Plain, err)
	default:
		s.add(h.label.fingerprint(), err)
	}
}
