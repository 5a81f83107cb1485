package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// pipe implements storage for a stream with one backup, which can be written or read once.
type pipe struct {
	name string
	// read and write are nil if the stream doesn't support that direction.
	read  func() (io.ReadCloser, error)
	write func(content io.Reader) error
	used  bool
}

// FromReader returns a repository that reads one backup from r. Messages call it name.
func FromReader(name string, r io.Reader) *Repository {
	return &Repository{
		file:    name,
		storage: &pipe{name: name, read: func() (io.ReadCloser, error) { return io.NopCloser(r), nil }},
	}
}

// ToWriter returns a repository that saves one backup to w. Messages call it name.
func ToWriter(name string, w io.Writer) *Repository {
	return &Repository{file: name, storage: &pipe{name: name, write: func(content io.Reader) error {
		_, err := io.Copy(w, content)
		return err
	}}}
}

// fromPipe returns a repository for a named pipe, such as a shell's process substitution.
func fromPipe(name string) *Repository {
	return &Repository{file: name, storage: &pipe{
		name: name,
		read: func() (io.ReadCloser, error) { return os.Open(name) },
		write: func(content io.Reader) error {
			file, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = io.Copy(file, content)
			return errors.Join(err, file.Close())
		},
	}}
}

func (s *pipe) locate(string) string { return s.name }

func (s *pipe) put(_ context.Context, _ string, content io.Reader, _ int64) error {
	if s.write == nil || s.used {
		return s.unsupported()
	}
	s.used = true
	return s.write(content)
}

func (s *pipe) get(_ context.Context, name string) (io.ReadCloser, int64, error) {
	if name != s.name { // A stream has no marker.
		return nil, 0, ErrNotFound
	}
	if s.read == nil || s.used {
		return nil, 0, s.unsupported()
	}
	s.used = true
	content, err := s.read()
	return content, 0, err
}

func (s *pipe) list(context.Context, string, func(string, int64)) error { return s.unsupported() }

func (s *pipe) remove(context.Context, string) error { return s.unsupported() }

func (s *pipe) unsupported() error {
	return fmt.Errorf("%s can carry only one backup, once; run the command again, or use a file", s.name)
}
