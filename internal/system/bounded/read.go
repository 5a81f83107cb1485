package bounded

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// ErrTooLong reports an input that exceeds its limit. Read appends the limit to the error's text.
var ErrTooLong = errors.New("longer than")

// Read returns all of r. If r has more than limit bytes, the error wraps ErrTooLong.
func Read(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		return nil, fmt.Errorf("%w %d bytes", ErrTooLong, limit)
	}
	return data, err
}

// ReadFile is Read for a file. Its errors name the file.
func ReadFile(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := Read(file, limit)
	if errors.Is(err, ErrTooLong) {
		err = fmt.Errorf("%s is %w", path, err)
	}
	return data, err
}
