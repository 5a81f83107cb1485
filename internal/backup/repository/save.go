package repository

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
)

// cleanupTimeout bounds the removal of a failed upload.
const cleanupTimeout = 10 * time.Second

// Save stores a backup and reads it back, except from a stream. After an error, nothing new is listed.
func (r *Repository) Save(ctx context.Context, from *backup.Reader, recipients backup.Recipients) (Entry, error) {
	header := from.Header
	if !isClusterID(header.ClusterID) {
		return Entry{}, backup.Damaged("its cluster ID %.40q is invalid", header.ClusterID)
	}
	entry := Entry{Name: r.file, ClusterID: header.ClusterID, Time: header.Time, Revision: header.Revision}
	if !r.IsFile() {
		entry.Name = fmt.Sprintf("%s/%s-%d.backup.gz",
			header.ClusterID, header.Time.UTC().Format(timeLayout), header.Revision)
		if len(recipients) > 0 {
			entry.Name += ".age"
		}
	}

	// Compress and encrypt while storing.
	packed, packer := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		packer.CloseWithError(from.Pack(packer, recipients))
	}()
	sum := sha256.New()
	content := &backup.Source{From: io.TeeReader(packed, sum)}
	// The checksum is passed as a function, because it is known only after all of the content has been read.
	finalSum := func() string { return hex.EncodeToString(sum.Sum(nil)) }
	var err error
	if r.IsFile() {
		err = r.saveFile(ctx, entry.Name, content, finalSum)
	} else {
		err = r.saveMarked(ctx, entry.Name, content, finalSum, header.Members)
	}

	// Unblock Pack if the storage has stopped reading.
	packed.CloseWithError(err)
	<-done
	// A failure to read or pack the backup is the real cause of the storage's error.
	if content.Err != nil {
		err = content.Err
	}
	entry.SizeBytes = content.Bytes
	return entry, err
}

// saveMarked stores and verifies a backup, and then writes its marker, the .sha256 file without which it isn't
// listed.
//
// The usual way to publish a verified file is to rename it, but S3 has no rename. Without the marker, an upload that
// was killed before its verification would be listed as a backup. The marker's checksum also lets retention verify an
// encrypted backup without the key.
func (r *Repository) saveMarked(
	ctx context.Context, name string, content io.Reader, sum func() string, members []string,
) error {
	if err := r.storage.put(ctx, name, content, unknownSize); err != nil {
		return err
	}
	if err := r.readBack(ctx, name, sum()); err != nil {
		return err
	}
	marker := strings.NewReader(sum() + "  " + path.Base(name) + "\n" + membersLine(members))
	if err := r.storage.put(ctx, name+markerSuffix, marker, marker.Size()); err != nil {
		return fmt.Errorf("%w; the backup %s is intact, but isn't listed without its marker", err, r.Locate(name))
	}
	return nil
}

// saveFile stores a backup under the user's name. It never replaces a file.
func (r *Repository) saveFile(ctx context.Context, name string, content io.Reader, sum func() string) error {
	if r.IsStream() {
		return r.storage.put(ctx, name, content, unknownSize)
	}
	dir, local := r.storage.(folder)
	if !local {
		return fmt.Errorf("%s names an object; save to a prefix, such as %s", r.Locate(name), r.Locate(""))
	}
	if _, err := os.Lstat(dir.locate(name)); err == nil {
		return fmt.Errorf("%s already exists; choose another name, or save to a folder", dir.locate(name))
	}
	temporary, err := dir.stage(name, content)
	if err != nil {
		return err
	}
	if err := r.readBack(ctx, temporary, sum()); err != nil {
		return err
	}
	return dir.commitNew(temporary, name)
}

// readBack compares a stored file with its SHA-256, with retries. It deletes the file if the last attempt still
// finds a mismatch. It keeps an unreadable file, which may be intact.
func (r *Repository) readBack(ctx context.Context, name, sum string) error {
	verify := func() error {
		file, err := r.open(ctx, name, sum)
		if err != nil {
			return err
		}
		return file.drain()
	}
	anyError := func(error) bool { return true }
	err := retry(ctx, verify, anyError)
	if errors.Is(err, backup.ErrDamaged) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = r.storage.remove(ctx, name) // If this fails, retention deletes the file later.
		return fmt.Errorf("%s differs from what was written; check the storage, then save again", r.Locate(name))
	}
	if err != nil {
		return fmt.Errorf("read the backup back: %w; %s was kept but isn't listed, so check it with conclave backup verify, or save again",
			err, r.Locate(name))
	}
	return nil
}
