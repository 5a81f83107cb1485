package exchange

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

type directoryWriter struct {
	root  *os.Root
	types mediaTypes
}

// NewDirectoryWriter returns a Writer of one file per key. The directory must be new or empty.
func NewDirectoryWriter(name string) (Writer, error) {
	if err := os.MkdirAll(name, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, err
	}
	if len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty; export to a new or empty directory", name)
	}
	root, err := os.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	return &directoryWriter{root: root}, nil
}

// Add writes a file. It fails for "a/b" after "a", since "a" cannot also be a directory.
func (d *directoryWriter) Add(i Item) error {
	if path.Base(i.Key) == typesFile {
		return fmt.Errorf("key %q can't be a file here: the name is reserved; use --format lines", i.Key)
	}
	d.types.record(i)
	if isLeftover(i.Key) {
		d.types.set(i) // An import skips such a file, unless typesFile names it.
	}
	name := filepath.FromSlash(i.Key)
	err := d.root.MkdirAll(filepath.Dir(name), 0o700)
	if err == nil {
		err = d.write(name, i.Value)
	}
	if err != nil {
		return fmt.Errorf("key %q can't be a file here: %w; use --format lines", i.Key, err)
	}
	return nil
}

// write creates a file. It never overwrites one, because two keys can share a name on a case-insensitive file
// system.
func (d *directoryWriter) write(name string, value []byte) error {
	file, err := d.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(value)
	return errors.Join(err, file.Close())
}

// Close writes typesFile, which records the media types that an import couldn't guess, if there are any.
func (d *directoryWriter) Close() error {
	err := error(nil)
	if len(d.types) > 0 {
		var text []byte
		if text, err = json.MarshalIndent(d.types, "", "  "); err == nil {
			err = d.root.WriteFile(typesFile, append(text, '\n'), 0o600)
		}
	}
	return errors.Join(err, d.root.Close())
}
