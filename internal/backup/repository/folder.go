package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/conclave-dev/conclave/internal/system/atomicfile"
)

// folder implements storage in a local directory.
type folder string

func (f folder) locate(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

func (f folder) put(_ context.Context, name string, content io.Reader, _ int64) error {
	temporary, err := f.stage(name, content)
	if err != nil {
		return err
	}
	return f.commit(temporary, name)
}

// stage writes content to a durable temporary file next to name, and returns the temporary name.
func (f folder) stage(name string, content io.Reader) (string, error) {
	if err := os.MkdirAll(filepath.Dir(f.locate(name)), 0o750); err != nil {
		return "", err
	}
	temporary := fmt.Sprintf("%s.%d.tmp", name, rand.Uint32())
	return temporary, atomicfile.Stage(f.locate(temporary), content, nil)
}

// commit renames a staged file durably.
func (f folder) commit(temporary, name string) error {
	if err := os.Rename(f.locate(temporary), f.locate(name)); err != nil {
		return errors.Join(err, os.Remove(f.locate(temporary)))
	}
	return errors.Join(atomicfile.SyncDir(filepath.Dir(f.locate(name))), atomicfile.SyncDir(string(f)))
}

// commitNew renames a staged file like commit, but fails if name exists. The staged file then remains.
func (f folder) commitNew(temporary, name string) error {
	// Unlike a rename, a hard link fails if its target exists.
	from, to := f.locate(temporary), f.locate(name)
	err := os.Link(from, to)
	if err == nil {
		return errors.Join(os.Remove(from), atomicfile.SyncDir(string(f)))
	}
	// Some file systems have no hard links. There, an empty file reserves the name.
	reserved, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s appeared during the save and was not replaced; the backup is complete in %s, so rename that file", to, from)
	}
	if err != nil {
		return fmt.Errorf("%w; the backup is complete in %s", err, from)
	}
	return errors.Join(reserved.Close(), f.commit(temporary, name))
}

func (f folder) get(_ context.Context, name string) (io.ReadCloser, int64, error) {
	info, err := os.Stat(f.locate(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, notFound(f, name)
	}
	if err != nil {
		return nil, 0, err
	}
	file, err := os.Open(f.locate(name))
	return file, info.Size(), err
}

func notFound(s storage, name string) error {
	return fmt.Errorf("%w: %s doesn't exist; check the location and the name with: conclave backup list",
		ErrNotFound, s.locate(name))
}

func (f folder) list(_ context.Context, dir string, visit func(string, int64)) error {
	entries, err := os.ReadDir(f.locate(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return notFound(f, dir)
	}
	for _, entry := range entries {
		if entry.IsDir() {
			visit(entry.Name()+"/", 0)
		} else if info, err := entry.Info(); err == nil {
			visit(entry.Name(), info.Size())
		}
	}
	return err
}

func (f folder) remove(_ context.Context, name string) error {
	if err := os.Remove(f.locate(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
