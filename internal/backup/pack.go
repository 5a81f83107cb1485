package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/gzip"
)

const (
	ageMagic  = "age-encryption.org/"
	gzipMagic = "\x1f\x8b"
)

// ErrKey means that none of the given identities can decrypt the backup.
var ErrKey = errors.New("the backup is encrypted")

// Pack writes the backup compressed, and encrypted if there are recipients.
func (r *Reader) Pack(w io.Writer, recipients Recipients) error {
	buffered := bufio.NewWriterSize(w, maxChunkBytes)
	// The data flows through gzip, then age, then the buffer. seal ends the encryption, if there is any.
	w, seal := buffered, func() error { return nil }
	if len(recipients) > 0 {
		encrypted, err := age.Encrypt(buffered, recipients...)
		if err != nil {
			return err
		}
		w, seal = encrypted, encrypted.Close
	}
	compressed := gzip.NewWriter(w)
	if err := r.CopyTo(compressed); err != nil {
		return err
	}
	for _, finish := range []func() error{compressed.Close, seal, buffered.Flush} {
		if err := finish(); err != nil {
			return err
		}
	}
	return nil
}

// Unpack reads the header of a backup that may be encrypted and compressed.
func Unpack(file io.Reader, identities Identities) (*Reader, error) {
	source := &Source{From: file}
	in := bufio.NewReaderSize(source, maxChunkBytes)
	encrypted := startsWith(in, ageMagic)
	if encrypted {
		if len(identities) == 0 {
			return nil, fmt.Errorf("%w; pass its private key with --identity-file", ErrKey)
		}
		plain, err := age.Decrypt(in, identities...)
		if errors.As(err, new(*age.NoIdentityMatchError)) {
			return nil, fmt.Errorf("%w for another key; use the private key of one of its recipients", ErrKey)
		}
		if err != nil {
			return nil, source.causeOf(err)
		}
		in = bufio.NewReader(plain)
	}
	var plain io.Reader = in
	if startsWith(in, gzipMagic) {
		var err error
		if plain, err = gzip.NewReader(in); err != nil {
			return nil, source.causeOf(err)
		}
	}
	r, err := NewReader(unpackedReader{plain, source})
	if err == nil {
		r.Encrypted = encrypted
	}
	return r, err
}

func startsWith(in *bufio.Reader, prefix string) bool {
	start, _ := in.Peek(len(prefix)) // The next read repeats the error.
	return bytes.Equal(start, []byte(prefix))
}

// Source wraps a reader and records its first error, so that callers can distinguish a failed transfer from a
// corrupt file.
type Source struct {
	From io.Reader
	// Progress, unless nil, is called with Bytes after each read.
	Progress func(bytes int64)
	// Bytes counts the bytes read.
	Bytes int64
	// Err is the first error other than io.EOF.
	Err error
}

// Read implements io.Reader. It repeats its first error.
func (s *Source) Read(p []byte) (int, error) {
	if s.Err != nil {
		return 0, s.Err
	}
	n, err := s.From.Read(p)
	s.Bytes += int64(n)
	if s.Progress != nil {
		s.Progress(s.Bytes)
	}
	if err == io.ErrUnexpectedEOF { //nolint:errorlint // An inner Source has explained a wrapped one.
		err = fmt.Errorf("the transfer broke off after %d bytes: %w", s.Bytes, err)
	}
	if err != io.EOF {
		s.Err = err
	}
	return n, err
}

// causeOf returns the cause of a decryption or decompression error: the source's own error, or else ErrDamaged.
func (s *Source) causeOf(err error) error {
	switch {
	case s.Err != nil:
		return s.Err
	case errors.Is(err, io.ErrUnexpectedEOF):
		return Damaged("it is truncated after %d bytes", s.Bytes)
	}
	return Damaged("before byte %d: %.200v", s.Bytes, err)
}

// unpackedReader reads the decrypted and decompressed stream, and replaces each error with its cause.
type unpackedReader struct {
	plain  io.Reader
	source *Source
}

func (u unpackedReader) Read(p []byte) (int, error) {
	n, err := u.plain.Read(p)
	if err != nil && (err != io.EOF || u.source.Err != nil) {
		err = u.source.causeOf(err)
	}
	return n, err
}
