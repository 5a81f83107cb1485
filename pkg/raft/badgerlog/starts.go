package badgerlog

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"time"
)

// startsFile holds a count that grows at each Open. Its content is a line
// with the number and one with the checksum of the first, as in the identity.
const startsFile = "starts"

// startsBytesMax limits how much of the starts file is read.
const startsBytesMax = 1 << 10

// maxStarts is the highest count. At one start a second, it lasts for 136 years.
const maxStarts = 1<<32 - 1

// countStart durably increases the start count, and returns this start's boot number. The upper 32 bits are the
// count, so a later start has a greater number. The lower 32 bits are random, so a directory that was restored
// from a copy is unlikely to reuse a number.
func countStart(dir string, now time.Time) (boot uint64, err error) {
	path := filepath.Join(dir, startsFile)
	starts, err := readStarts(path)
	if err != nil {
		return 0, fmt.Errorf("start counter %s: %w", path, err)
	}
	if starts >= maxStarts {
		return 0, fmt.Errorf("start counter %s: the directory was opened %d times and can't be again", path, starts)
	}
	starts = max(starts+1, minStartCount(now))
	if err := replaceFile(path, encodeStarts(starts)); err != nil {
		return 0, fmt.Errorf("start counter %s: %w", path, err)
	}
	var b [4]byte
	rand.Read(b[:]) // Never returns an error: a failure ends the program.
	return starts<<32 | uint64(binary.BigEndian.Uint32(b[:])), nil
}

// minStartCount returns the least count for a start at a time: the seconds since 2025. A directory that was
// restored from a copy has an old count, which the clock thus moves forward. The result is capped, so that a
// clock that is far ahead can use up only half of the counter's range.
func minStartCount(now time.Time) uint64 {
	epoch := time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)
	seconds := max(now.Unix()-epoch.Unix(), 0)
	return min(uint64(seconds), maxStarts/2)
}

func encodeStarts(starts uint64) []byte {
	text := fmt.Sprintf("starts %d\n", starts)
	return fmt.Appendf(nil, "%scrc %08x\n", text, crc32.Checksum([]byte(text), castagnoli))
}

// readStarts returns the start count. It accepts only the exact output of encodeStarts.
func readStarts(path string) (uint64, error) {
	data, err := readAtMost(path, startsBytesMax)
	if errors.Is(err, os.ErrNotExist) {
		// Format writes this file before the identity, so it must have been deleted.
		return 0, fmt.Errorf("%w: it is missing", ErrDamaged)
	}
	if err != nil {
		return 0, err
	}
	var starts uint64
	if _, err := fmt.Sscanf(string(data), "starts %d\n", &starts); err != nil ||
		string(encodeStarts(starts)) != string(data) {
		return 0, fmt.Errorf("%w: it holds %q", ErrDamaged, data)
	}
	return starts, nil
}
