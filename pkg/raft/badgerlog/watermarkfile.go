package badgerlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// The watermark records what this member has acknowledged: the end of its log, its term and its vote. It has its
// own file outside Badger, so that Open can detect writes that Badger has lost. A slot is one copy of it.

const (
	watermarkName = "watermark"
	// watermarkSyncInterval is the delay before a written watermark is synced in the background.
	watermarkSyncInterval = 100 * time.Millisecond
)

// slotStorage stores the watermark's slots. It is a file, except in tests that inject failures.
type slotStorage interface {
	io.WriterAt
	Sync() error
	Close() error
}

// watermarkFile stores the watermark in two alternating slots. A write never goes to the slot that was synced
// last, so that slot survives if a power cut tears the write. It is safe for concurrent use.
type watermarkFile struct {
	owner Identity
	// opened identifies the open file, for os.SameFile.
	opened os.FileInfo
	// written holds a token after a write, which wakes the goroutine that syncs.
	written chan struct{}

	mu    sync.Mutex
	slots slotStorage
	// keys decrypt the slots.
	keys keyring
	// sealer encrypts new slots. The first write creates it.
	sealer *sealer
	// current is the last watermark written.
	current watermark
	// sequence is the sequence number of current.
	sequence uint64
	// syncedSlot is the slot that was synced last: 0 or 1.
	syncedSlot int
	// dirty is set if the other slot has been written since.
	dirty bool
}

// formatWatermark creates the watermark file of a new member. It writes both slots, so that even a new file
// survives the loss of one.
func formatWatermark(dir string, owner Identity) error {
	data := make([]byte, 2*slotSpacing)
	for n := range 2 {
		copy(data[n*slotSpacing:], encodeSlot(owner, uint64(n+1), watermark{}))
	}
	return replaceFile(filepath.Join(dir, watermarkName), data)
}

// openWatermark reads the watermark and syncs it. The previous process may have left it only in the page cache,
// and it must be durable before the log relies on it. If one slot is corrupt, openWatermark uses the other and
// returns the reason as warning.
func openWatermark(dir string, owner Identity, keys keyring) (w *watermarkFile, warning, err error) {
	path := filepath.Join(dir, watermarkName)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, corruptf("the watermark file is missing")
	}
	if err != nil {
		return nil, nil, err
	}
	opened, err := f.Stat()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	w = &watermarkFile{owner: owner, opened: opened, written: make(chan struct{}, 1), keys: keys, slots: dataFile{f}}
	if warning, err = w.read(f); err == nil {
		w.dirty = true
		err = w.sync()
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("watermark file %s: %w", path, err), f.Close())
	}
	return w, warning, nil
}

// read loads the newest valid slot. One corrupt slot gives a warning, and two give an error.
func (f *watermarkFile) read(from io.ReaderAt) (warning, err error) {
	var unusable []error
	for n := range 2 {
		v := make([]byte, slotBytes)
		if got, err := from.ReadAt(v, int64(n*slotSpacing)); err != nil && err != io.EOF {
			return nil, err
		} else if got < slotBytes {
			v = v[:got]
		}
		sequence, w, err := f.decode(v)
		switch {
		case errors.Is(err, ErrDamaged):
			unusable = append(unusable, fmt.Errorf("slot %d: %w", n, err))
		case err != nil:
			return nil, err
		case sequence > f.sequence:
			f.current = w
			f.sequence = sequence
			// Treat slot n as not yet synced. The sync in openWatermark then flips syncedSlot to n.
			f.syncedSlot = 1 - n
		}
	}
	warning = errors.Join(unusable...)
	if len(unusable) == 2 {
		return nil, warning
	}
	return warning, nil
}

func (f *watermarkFile) decode(slot []byte) (sequence uint64, w watermark, err error) {
	if err := f.keys.openSlot(slot); err != nil {
		return 0, w, err
	}
	return decodeSlot(slot, f.owner)
}

// get returns the last watermark written, which may not be synced yet.
func (f *watermarkFile) get() watermark {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current
}

// write stores w unless it is unchanged. It survives a process crash at once, and a power cut after the next
// sync.
func (f *watermarkFile) write(w watermark) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w == f.current {
		return nil
	}
	return f.writeSlot(w)
}

// writeSlot writes the slot that was not synced last. The caller holds mu.
func (f *watermarkFile) writeSlot(w watermark) (err error) {
	// A new sealer has a new salt. That limits how many slots one derived key encrypts.
	if len(f.keys) > 0 && (f.sealer == nil || f.sequence%slotsPerSalt == 0) {
		if f.sealer, err = f.keys.newSealer(); err != nil {
			return fmt.Errorf("write watermark: %w", err)
		}
	}
	at := int64(1-f.syncedSlot) * slotSpacing
	slot := f.sealer.sealSlot(encodeSlot(f.owner, f.sequence+1, w))
	if _, err := f.slots.WriteAt(slot, at); err != nil {
		return fmt.Errorf("write watermark: %w", err)
	}
	f.current = w
	f.sequence++
	f.dirty = true
	select {
	case f.written <- struct{}{}:
	default:
	}
	return nil
}

// sync makes the last write durable. It blocks writes meanwhile, because neither slot may change: one is being
// synced, and the other is the only durable copy.
func (f *watermarkFile) sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.syncSlots()
}

// reseal encrypts both slots with the first key. It syncs each before it touches the other.
func (f *watermarkFile) reseal(keys keyring) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys = keys
	f.sealer = nil
	for range 2 {
		if err := f.writeSlot(f.current); err != nil {
			return err
		}
		if err := f.syncSlots(); err != nil {
			return err
		}
	}
	return nil
}

// syncSlots is sync for a caller that holds mu.
func (f *watermarkFile) syncSlots() error {
	if !f.dirty {
		return nil
	}
	if err := f.slots.Sync(); err != nil {
		return fmt.Errorf("sync watermark: %w", err)
	}
	f.syncedSlot = 1 - f.syncedSlot
	f.dirty = false
	return nil
}

func (f *watermarkFile) close() error { return f.slots.Close() }

// dataFile is a file whose length never changes, so its data alone is synced.
type dataFile struct{ *os.File }

func (f dataFile) Sync() error { return syncData(f.File) }
