package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// maxIdentityFileBytes limits how much of an identity file is read.
const maxIdentityFileBytes = 1 << 20

// Recipients are the public keys that a backup is encrypted for.
type Recipients []age.Recipient

// Identities are the private keys that may decrypt a backup.
type Identities []age.Identity

// ParseRecipients parses age public keys. Its error never repeats a key, which
// may be a private one.
func ParseRecipients(keys []string) (Recipients, error) {
	var all Recipients
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		if err != nil {
			return nil, fmt.Errorf("recipient %d is not an age public key; use the age1... line that age-keygen prints", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

// ReadIdentities reads a file that age-keygen wrote. An empty name gives no identities.
func ReadIdentities(name string) (Identities, error) {
	if name == "" {
		return nil, nil
	}
	if strings.Contains(name, "AGE-SECRET-KEY-") {
		return nil, errors.New("--identity-file: expected the name of a file, not the key itself")
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("--identity-file: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxIdentityFileBytes))
	if err != nil {
		return nil, fmt.Errorf("--identity-file: %w", err)
	}
	if text, err = textfile.Decode(name, text); err != nil {
		return nil, fmt.Errorf("--identity-file: %s is not a text file; use the file that age-keygen wrote", name)
	}
	identities, err := age.ParseIdentities(strings.NewReader(strings.TrimSpace(string(text))))
	if err != nil {
		return nil, fmt.Errorf("--identity-file: %s is not an age identity file; use the file with AGE-SECRET-KEY-... that age-keygen wrote", name)
	}
	return identities, nil
}
