package diskkey

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

const (
	// MaxKeys is the maximum number of keys in a file.
	MaxKeys = 8
	// maxFileBytes bounds a key file.
	maxFileBytes = 4 << 10
	remedy       = "create a key with: openssl rand -base64 32"
)

// Key is an encryption key.
type Key [32]byte

// Fingerprint returns 16 hexadecimal digits: the first 8 bytes of the key's SHA-256.
func (k Key) Fingerprint() string {
	sum := sha256.Sum256(k[:])
	return hex.EncodeToString(sum[:8])
}

// String returns the fingerprint, so that printing a key doesn't reveal it.
func (k Key) String() string { return k.Fingerprint() }

// Fingerprints returns the fingerprint of each key.
func Fingerprints(keys []Key) []string {
	var list []string
	for _, k := range keys {
		list = append(list, k.Fingerprint())
	}
	return list
}

// Parse reads the content of a key file. It skips empty lines and lines that start with #.
// An error never quotes the content.
func Parse(data []byte) ([]Key, error) {
	if len(data) > maxFileBytes {
		return nil, fmt.Errorf("it exceeds %d bytes; keep only the keys, one on each line", maxFileBytes)
	}
	var keys []Key
	// Some editors start a file with a byte order mark.
	for n, line := range strings.Split(strings.TrimPrefix(string(data), "\ufeff"), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		raw, err := base64.StdEncoding.DecodeString(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d is not one base64 key; %s", n+1, remedy)
		case len(raw) != len(Key{}):
			return nil, fmt.Errorf("line %d holds %d bytes, not %d; %s", n+1, len(raw), len(Key{}), remedy)
		case !slices.Contains(keys, Key(raw)):
			keys = append(keys, Key(raw))
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("it holds no key; " + remedy)
	}
	if len(keys) > MaxKeys {
		return nil, fmt.Errorf("it holds %d keys, and the limit is %d; remove keys that no member uses", len(keys), MaxKeys)
	}
	return keys, nil
}

// ReadFile reads a key file. It must be a regular file, because a node reads it repeatedly.
func ReadFile(path string) ([]Key, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; name the file that holds the keys", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	keys, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}
