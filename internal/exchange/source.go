package exchange

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// MaxValueBytes is the size of the largest value that a node accepts.
const MaxValueBytes = 2 << 20

// Limits of one import. maxBytes counts keys and values; maxInputBytes leaves room
// for the syntax around them.
const (
	maxItems      = 40_000_000
	maxBytes      = 4 << 30
	maxInputBytes = 2 * maxBytes
)

// Item is a key and its value outside the store.
type Item struct {
	Key   string
	Value []byte
	// Type is the media type, or empty if the source has no media type.
	Type string
	// Revision is the key's revision, in an export.
	Revision uint64
	// Origin is the file and position of an imported item, for messages.
	Origin string
	// IsFile is set if the value is a whole file of an imported directory.
	IsFile bool
}

// Writer writes items in one format. The output is complete after Close.
type Writer interface {
	Add(Item) error
	Close() error
}

// Source is the validated content of an import.
type Source struct {
	// Items are in input order. Their keys are unique and lack the prefix.
	Items []Item
	// Bytes is the total size of keys and values.
	Bytes int
	// Notes list the input that the import skipped or adjusted. They need no action.
	Notes []Note
	// Warnings list probable mistakes, each with its position and remedy.
	Warnings []string
	// Remarks are the warnings from merging the documents of the requested profiles. They never fail an import.
	Remarks []string
	// Guessed is set if the format dotenv was detected from the content alone. The guess may be wrong, because
	// log output can have NAME=value lines too.
	Guessed bool

	prefix   string
	profiles []string
	// formatDetected is set if the caller named no format.
	formatDetected bool
	// index maps a key to its position in Items.
	index map[string]int
}

func newSource(prefix string) *Source { return &Source{prefix: prefix, index: map[string]int{}} }

// add validates an item and appends it.
func (s *Source) add(i Item) error {
	if err := checkKey(s.prefix + i.Key); err != nil {
		return fmt.Errorf("%s: %w; rename the key or check --prefix", i.Origin, err)
	}
	if err := checkType(i.Type); err != nil {
		return fmt.Errorf("%s: key %q: %w", i.Origin, i.Key, err)
	}
	if first, duplicate := s.index[i.Key]; duplicate {
		return fmt.Errorf("%s: key %q is also in %s; remove one of them", i.Origin, i.Key, s.Items[first].Origin)
	}
	if err := s.addSize(i); err != nil {
		return err
	}
	s.index[i.Key] = len(s.Items)
	s.Items = append(s.Items, i)
	return nil
}

// set is like add, for formats in which the last assignment to a key wins.
func (s *Source) set(i Item) error {
	first, duplicate := s.index[i.Key]
	if !duplicate {
		return s.add(i)
	}
	old := s.Items[first]
	s.warn(i.Origin, fmt.Sprintf("key %q overrides %s; remove one of them", i.Key, old.Origin))
	s.Items[first] = i
	s.Bytes -= len(old.Key) + len(old.Value)
	return s.addSize(i)
}

// Has reports whether the source has a key, given without the prefix.
func (s *Source) Has(key string) bool {
	_, found := s.index[key]
	return found
}

// addSize adds an item's size to Bytes, and returns an error if the item or the import exceeds a limit.
func (s *Source) addSize(i Item) error {
	if len(i.Value) > MaxValueBytes {
		return fmt.Errorf("%s: the value of %q exceeds the limit of %d bytes; split it into several keys",
			i.Origin, i.Key, MaxValueBytes)
	}
	s.Bytes += len(i.Key) + len(i.Value)
	if s.Bytes > maxBytes || len(s.Items) == maxItems {
		return fmt.Errorf("%s: the import exceeds %d keys or %d bytes; import it in parts", i.Origin, maxItems, maxBytes)
	}
	return nil
}

// ReadValue reads one value of up to MaxValueBytes. The name is for messages.
func ReadValue(r io.Reader, name string) ([]byte, error) { return readAll(r, name, MaxValueBytes) }

// readAll reads r to its end, or fails beyond limit bytes.
func readAll(r io.Reader, name string, limit int64) ([]byte, error) {
	data, err := bounded.Read(r, limit)
	if errors.Is(err, bounded.ErrTooLong) {
		return nil, tooLarge(name, limit)
	}
	if path := (*fs.PathError)(nil); err != nil && !errors.As(err, &path) { // A PathError names the file.
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return data, err
}

func tooLarge(name string, limit int64) error {
	return fmt.Errorf("%s exceeds the limit of %d bytes; split it into smaller parts", name, limit)
}
