package tokenfile

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const (
	// tokenBytesMin rejects tokens that are short enough to guess. tokenBytesMax and tokensMax limit the file's
	// size.
	tokenBytesMin = 16
	tokenBytesMax = 1024
	tokensMax     = 16
)

// Read returns the tokens in a file that has one token on each line. Its errors name the file and the line, and
// never include the content.
func Read(name string) ([][]byte, error) {
	const limit = tokensMax * (tokenBytesMax + 2) // each line with its ending
	content, err := bounded.ReadFile(name, limit)
	switch {
	case errors.Is(err, bounded.ErrTooLong):
		return nil, fmt.Errorf("token file %s: it is longer than %d bytes", name, limit)
	case err != nil:
		return nil, fmt.Errorf("token file: %w", err)
	}
	var tokens [][]byte
	number := 0
	for line := range bytes.Lines(content) {
		number++
		token := bytes.TrimSpace(line)
		switch {
		case len(token) == 0:
			continue
		case len(token) < tokenBytesMin || len(token) > tokenBytesMax:
			return nil, fmt.Errorf("token file %s, line %d: a token has %d to %d bytes, this one has %d",
				name, number, tokenBytesMin, tokenBytesMax, len(token))
		case bytes.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
			return nil, fmt.Errorf("token file %s, line %d: use only visible ASCII characters", name, number)
		}
		tokens = append(tokens, token)
	}
	switch {
	case len(tokens) == 0:
		return nil, fmt.Errorf("token file %s: it holds no token", name)
	case len(tokens) > tokensMax:
		return nil, fmt.Errorf("token file %s has %d tokens; the limit is %d", name, len(tokens), tokensMax)
	}
	return tokens, nil
}
