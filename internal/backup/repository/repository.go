package repository

import (
	"context"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// unknownSize is the size of content that is streamed.
const unknownSize = -1

// storage is a folder or a bucket prefix. Names are relative, with slashes.
type storage interface {
	// put stores all of content or nothing. size may be unknownSize.
	put(ctx context.Context, name string, content io.Reader, size int64) error
	// get returns ErrNotFound for a missing file.
	get(ctx context.Context, name string) (content io.ReadCloser, size int64, err error)
	// list visits the entries of one folder. Subfolders end in a slash.
	list(ctx context.Context, folder string, visit func(name string, size int64)) error
	// remove deletes a file. A missing file isn't an error.
	remove(ctx context.Context, name string) error
	// locate returns the full path or URL of a file.
	locate(name string) string
}

// ErrNotFound marks a missing backup.
var ErrNotFound = errors.New("no such backup")

// Repository is a folder or an S3 prefix with backups, or a single backup file.
type Repository struct {
	// Progress, unless nil, is called after each read with the bytes read so far and the file's size.
	Progress func(done, total int64)

	storage storage
	// file is set if the location names one file.
	file string
}

// IsS3 reports whether a location is in a bucket.
func IsS3(location string) bool { return strings.HasPrefix(strings.ToLower(location), "s3://") }

// mistypedS3 reports whether a local path is probably meant as an S3 URL. Joining
// paths, for example, turns s3:// into s3:/.
func mistypedS3(location string) bool {
	location = strings.ToLower(location)
	return strings.HasPrefix(location, "s3:") || strings.HasPrefix(location, "s3//") || strings.HasPrefix(location, "arn:")
}

// remoteLocation matches the locations of scp, rsync and restic: USER@HOST:PATH, HOST:/PATH and
// BACKEND:PATH. It matches neither a drive letter nor a time of day in a file's name.
var remoteLocation = regexp.MustCompile(`^([^/\\:]+@[^/\\:]+:(\D|$)|[^/\\:]{2,}:[/~]|(?i:sftp|rest|rclone|b2|gs|azure|swift):)`)

// New returns the repository at a location, without any network request. A local path is a folder if it is an
// existing directory or ends in a slash. An S3 URL is a prefix unless it ends in .backup, .gz or .age.
func New(location string, o S3Options) (*Repository, error) {
	r := &Repository{}
	switch {
	case IsS3(location):
		name, prefix, _ := strings.Cut(location[len("s3://"):], "/")
		if ext := path.Ext(prefix); ext == ".backup" || ext == ".gz" || ext == ".age" {
			prefix, r.file = path.Split(prefix)
		}
		var err error
		r.storage, err = newBucket(name, prefix, o)
		return r, err
	case mistypedS3(location):
		return nil, errors.New("the location looks like a mistyped s3://BUCKET/PREFIX; correct it, or start a local path with ./")
	case location == "", location == "-", strings.Contains(location, "://"):
		return nil, errors.New("the location must be a file, a folder or s3://BUCKET/PREFIX")
	case remoteLocation.MatchString(location):
		return nil, errors.New("the location names another machine, and only folders and s3://BUCKET/PREFIX are supported; " +
			"use the location - with a pipe through ssh, or start a local path with ./")
	}
	info, err := os.Stat(location)
	if err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		return fromPipe(location), nil
	}
	if err != nil || !info.IsDir() {
		location, r.file = filepath.Split(location)
	}
	r.storage = folder(filepath.Clean(location))
	return r, nil
}

// IsFile reports whether the location names one file.
func (r *Repository) IsFile() bool { return r.file != "" }

// IsStream reports whether the location is a pipe, which can be written or read only once.
func (r *Repository) IsStream() bool {
	_, is := r.storage.(*pipe)
	return is
}

// Locate returns the path or URL of a backup.
func (r *Repository) Locate(name string) string { return r.storage.locate(name) }
