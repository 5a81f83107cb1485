package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/internal/textfile"
)

// Limits of the files that hold credentials.
const (
	tokenFileBytesMax = 64 << 10
	pemFileBytesMax   = 16 << 20
)

// input is the content of a file, of standard input or of --value.
type input struct {
	name string // for messages
	data []byte
}

// value reads a value from the one source that the command line names.
func (s *session) value(cmd *cobra.Command, files []string, text string) (input, error) {
	given := cmd.Flags().Changed("value")
	switch {
	case given == (len(files) == 1):
		return input{}, errors.New("give the value once: as FILE, as - for standard input, or with --value")
	case given:
		return input{"--value", []byte(text)}, nil
	}
	in, err := s.readInput(files[0], "a value", exchange.MaxValueBytes)
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("file %q doesn't exist; to pass a literal value, use --value", files[0])
	}
	return in, err
}

// readInput reads a file, or standard input for "-". kind names the content in errors.
func (s *session) readInput(name, kind string, limit int64) (in input, err error) {
	if name == "-" {
		in.name = "standard input"
		in.data, err = readLimited(s.in, in.name, kind, limit)
	} else {
		in.name = tidyPath(name)
		in.data, err = readFileLimited(in.name, kind, limit)
	}
	return in, err
}

func readFileLimited(name, kind string, limit int64) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readLimited(file, name, kind, limit)
}

func readLimited(r io.Reader, name, kind string, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err // an *os.File names itself
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%s exceeds the limit of %v for %s; shorten or split it", name, size(limit), kind)
	}
	return data, nil
}

// readToken returns the first non-empty line of a token file.
func readToken(name string) (string, error) {
	text, err := readFileLimited(name, "a token file", tokenFileBytesMax)
	if err != nil {
		return "", err
	}
	if first, _, _ := bytes.Cut(text, []byte("\n")); isToken(trim(string(first))) {
		text = first // the rest of the file doesn't matter
	}
	if text, err = textfile.Decode(name, text); err != nil {
		return "", err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line = trim(line); isToken(line) {
			return line, nil
		} else if line != "" {
			return "", &textfile.Error{Name: name, Line: i + 1,
				Cause: "a token has no spaces and only ASCII characters; put it alone on the first line"}
		}
	}
	return "", fmt.Errorf("%s holds no token; put the token on its first line", name)
}

func isToken(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// readPEM reads a certificate or key file into the form that encoding/pem accepts.
func readPEM(name string) ([]byte, error) {
	data, err := readFileLimited(tidyPath(name), "a PEM file", pemFileBytesMax)
	if err != nil {
		return nil, err
	}
	switch text, err := textfile.Decode(name, data); {
	case err == nil:
		data = text
	case bytes.Contains(data, []byte("-----BEGIN ")): // text between blocks may have any encoding
	case data[0] == 0x30: // an ASN.1 sequence
		return nil, fmt.Errorf("%s is DER or PKCS #12, not PEM; convert it with openssl x509, pkey or pkcs12", name)
	default:
		return nil, err
	}
	// Pasted blocks are often indented, and joined files have a byte order mark each.
	var clean bytes.Buffer
	for line := range strings.Lines(string(data)) {
		clean.WriteString(trim(line) + "\n")
	}
	return clean.Bytes(), nil
}
