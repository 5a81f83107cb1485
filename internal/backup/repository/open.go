package repository

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"

	"github.com/conclave-dev/conclave/internal/backup"
)

// errUnmarked means that a backup has no marker (.sha256 file). The backup may still be intact, because a save
// to a single file writes no marker.
var errUnmarked = errors.New("its " + markerSuffix + " file is missing or empty; verify the backup without --checksum-only")

// File is an open backup. If it has a marker, Read returns io.EOF only if the content matches the marker's
// SHA-256.
type File struct {
	SizeBytes int64
	// Marked reports whether the file has a marker.
	Marked bool

	content   io.ReadCloser
	wantSum   string
	sum       hash.Hash
	bytesRead int64
	progress  func(done, total int64)
}

// Open opens a backup by name. The caller closes it.
func (r *Repository) Open(ctx context.Context, name string) (*File, error) {
	marker, _, err := r.storage.get(ctx, name+markerSuffix)
	if errors.Is(err, ErrNotFound) {
		return r.open(ctx, name, "")
	}
	if err != nil {
		return nil, err
	}
	defer marker.Close()
	want, err := io.ReadAll(io.LimitReader(marker, 2*sha256.Size))
	if err != nil {
		return nil, err
	}
	return r.open(ctx, name, string(want))
}

// open opens a file whose SHA-256 must be want, in hexadecimal. An empty want disables the check.
func (r *Repository) open(ctx context.Context, name, want string) (*File, error) {
	content, size, err := r.storage.get(ctx, name)
	if err != nil {
		return nil, err
	}
	return &File{SizeBytes: size, Marked: want != "", content: content, wantSum: want,
		sum: sha256.New(), progress: r.Progress}, nil
}

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	n, err := f.content.Read(p)
	f.sum.Write(p[:n])
	f.bytesRead += int64(n)
	if f.progress != nil {
		f.progress(f.bytesRead, f.SizeBytes)
	}
	if err == io.EOF && f.Marked && hex.EncodeToString(f.sum.Sum(nil)) != f.wantSum {
		return n, backup.Damaged("its %d bytes don't match the SHA-256 of what was saved", f.bytesRead)
	}
	return n, err
}

// Close releases the file.
func (f *File) Close() error { return f.content.Close() }

// Check reads a backup and compares it with its marker. It needs no private key.
func (r *Repository) Check(ctx context.Context, name string) error {
	file, err := r.Open(ctx, name)
	if err != nil {
		return err
	}
	if err := file.drain(); err != nil {
		return err
	}
	if !file.Marked {
		return errUnmarked
	}
	return nil
}

// drain reads the file to its end, which verifies it, and closes it.
func (f *File) drain() error {
	defer func() { _ = f.Close() }()
	_, err := io.Copy(io.Discard, f)
	return err
}
