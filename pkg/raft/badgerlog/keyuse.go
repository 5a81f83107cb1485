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

// Plain and Unknown stand in KeyUse for files without a fingerprint.
const (
	// Plain means that a file is not encrypted.
	Plain = "none"
	// Unknown means that the part of a file that names its key is damaged.
	Unknown = "unknown"
)

// KeyUse says which keys the files in the data directory are sealed with.
type KeyUse struct {
	// Fingerprints are those of the log, the snapshots, the fork backups and the watermark, sorted.
	Fingerprints []string
	// Leftovers names the set-aside directories that hold files which are not sealed
	// with the first key. No rewrite changes them, and Open needs none of their keys.
	Leftovers []string
}

// KeyUse reads the label of every file, including files that are being written or removed.
func (l *Log) KeyUse() (KeyUse, error) {
	if err := l.enter(); err != nil {
		return KeyUse{}, err
	}
	defer l.leave()
	l.tending.Lock()
	defer l.tending.Unlock()
	var own survey
	// A file that is renamed during a survey is missed, so that survey doesn't count.
	for range 5 {
		own = survey{}
		own.dataDirectory(l.dir)
		for _, backup := range l.ForkBackups() {
			own.snapshot(backup.Path)
		}
		if !errors.Is(own.err, os.ErrNotExist) {
			break
		}
	}
	use := KeyUse{Fingerprints: own.sorted()}
	// A power cut must not bring back a file whose key the user was told to drop.
	if own.err == nil && !slices.Equal(use.Fingerprints, l.durableUse) {
		own.err = l.syncRemovals()
		if own.err == nil {
			l.durableUse = slices.Clone(use.Fingerprints)
		}
	}
	first := Plain
	if keys := l.keyring(); len(keys) > 0 {
		first = keys[0].Fingerprint()
	}
	for _, name := range own.list(l.dir) {
		var aside survey
		path := filepath.Join(l.dir, name)
		switch {
		case strings.HasPrefix(name, asidePrefix):
			aside.log(path)
		case strings.HasPrefix(name, beforePrefix):
			aside.dataDirectory(path)
			for _, inner := range aside.list(path) {
				if strings.HasPrefix(inner, asidePrefix) {
					aside.log(filepath.Join(path, inner))
				}
			}
		}
		delete(aside.found, first)
		if len(aside.found) > 0 || aside.err != nil {
			use.Leftovers = append(use.Leftovers, name)
		}
	}
	if own.err != nil {
		return use, fmt.Errorf("read the labels in %s: %w", l.dir, own.err)
	}
	return use, nil
}

// survey collects the fingerprints of files. It continues after an error.
type survey struct {
	// neededOnly skips the files that Open removes unread.
	neededOnly bool
	found      map[string]bool
	err        error
}

func (s *survey) sorted() []string { return slices.Sorted(maps.Keys(s.found)) }

func (s *survey) add(fingerprint string, err error) {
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
func (s *survey) list(dir string) (names []string) {
	entries, err := os.ReadDir(dir)
	s.err = errors.Join(s.err, err)
	for _, e := range entries {
		if !s.neededOnly || filepath.Ext(e.Name()) != temporary && filepath.Ext(e.Name()) != receivedSuffix {
			names = append(names, e.Name())
		}
	}
	return names
}

func (s *survey) dataDirectory(dir string) {
	s.watermark(filepath.Join(dir, watermarkName))
	s.log(filepath.Join(dir, logDirectory))
	for _, name := range s.list(filepath.Join(dir, snapshotDirectory)) {
		if ext := filepath.Ext(name); ext == snapshotSuffix || ext == receivedSuffix || ext == temporary {
			s.snapshot(filepath.Join(dir, snapshotDirectory, name))
		}
	}
}

// watermark skips a slot that is damaged, or torn by a concurrent write. The next
// write replaces it.
func (s *survey) watermark(path string) {
	data, err := os.ReadFile(path)
	s.err = errors.Join(s.err, err)
	for at := 0; at <= slotSpacing && at+slotBytes <= len(data); at += slotSpacing {
		slot := data[at : at+slotBytes]
		if l, ok := labelOfSlot(slot); ok {
			s.add(l.fingerprint(), nil)
		} else if intact(slot, slotBytes) {
			s.add(Plain, nil)
		}
	}
}

func (s *survey) log(dir string) {
	for _, name := range s.list(dir) {
		if _, ok := leadingNumber(name); !ok {
			continue
		}
		l, err := readLabel(filepath.Join(dir, name))
		if !errors.Is(err, os.ErrNotExist) {
			s.add(l.fingerprint(), err)
		} else if slices.ContainsFunc(s.list(filepath.Join(dir, name)), func(f string) bool { return f != labelFile+temporary }) {
			s.add(Plain, nil)
		}
	}
}

func (s *survey) snapshot(path string) {
	f, err := os.Open(path)
	if err != nil {
		s.add("", err)
		return
	}
	defer f.Close()
	switch h, err := readSnapshotHeader(f); {
	case errors.Is(err, ErrDamaged) && filepath.Ext(path) == temporary: // Its header is being written.
	case h.label == nil:
		s.add(Plain, err)
	default:
		s.add(h.label.fingerprint(), err)
	}
}
