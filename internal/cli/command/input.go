package command

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/redact"
)

// Limits of the files that hold credentials.
const (
	tokenFileBytesMax = 64 << 10
	pemFileBytesMax   = 16 << 20
)

// Input is the content of a file, of standard input or of --value.
type Input struct {
	Name string // for messages
	Data []byte
}

// ReadValue reads a value from the one source that the command line names.
func ReadValue(env *Env, file, text string) (Input, error) {
	hasValueFlag := env.Changed("value")
	hasFile := env.NArg() == 3 // NAMESPACE KEY FILE
	switch {
	case hasValueFlag == hasFile: // both or neither
		return Input{}, argumentError{errors.New("after NAMESPACE and KEY, give the value once: as FILE, as - for standard input, or with --value")}
	case hasValueFlag:
		warnOfLiteral(env, text)
		return Input{Name: "--value", Data: []byte(text)}, nil
	}
	in, err := env.ReadInput(file, "a value", exchange.MaxValueBytes)
	_, isFileError := errors.AsType[*os.PathError](err)
	if isFileError && isFileReference(file) {
		return in, fmt.Errorf("name the file without @: %s", ShellWord(file[1:]))
	}
	if isFileError && file != "-" && !redact.LooksLikePath(in.Name) {
		// The argument is probably the value itself, which may be a password.
		return in, errors.New("the third argument names a file that doesn't exist; to pass a literal value, use --value")
	}
	if errors.Is(err, os.ErrNotExist) {
		err = fmt.Errorf("file %q doesn't exist; to pass a literal value, use --value", file)
	}
	return in, err
}

// isFileReference reports whether an argument names an existing file or standard input as curl, consul and vault
// do, after an @.
func isFileReference(arg string) bool {
	name, hasMark := strings.CutPrefix(arg, "@")
	if !hasMark {
		return false
	}
	_, err := os.Stat(name)
	return err == nil || name == "-"
}

// warnOfLiteral warns of a --value that is probably not meant as text.
func warnOfLiteral(env *Env, text string) {
	if text == "-" || isFileReference(text) {
		env.Warnf("--value takes its text literally; to read a file, or - for standard input, name it after KEY, without --value and @")
	}
}

// ReadInput reads a file, or standard input for "-". kind names the content in errors.
func (env *Env) ReadInput(name, kind string, limit int64) (in Input, err error) {
	if name == "-" {
		in.Name = "standard input"
		in.Data, err = ReadLimited(env.Stdin, in.Name, kind, limit)
	} else {
		in.Name = TrimPath(name)
		in.Data, err = readFileLimited(in.Name, kind, limit)
	}
	return in, err
}

func readFileLimited(name, kind string, limit int64) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadLimited(file, name, kind, limit)
}

// ReadLimited reads all of r, and fails beyond limit bytes. name and kind appear in the error.
func ReadLimited(r io.Reader, name, kind string, limit int64) ([]byte, error) {
	data, err := bounded.Read(r, limit)
	if errors.Is(err, bounded.ErrTooLong) {
		return nil, fmt.Errorf("%s exceeds the limit of %v for %s; shorten or split it", name, Size(limit), kind)
	}
	return data, err // an *os.File names itself
}

// ReadToken returns the first non-empty line of a token file.
func ReadToken(name string) (string, error) {
	text, err := readFileLimited(name, "a token file", tokenFileBytesMax)
	if err != nil {
		return "", err
	}
	if first, _, _ := bytes.Cut(text, []byte("\n")); isToken(Trim(string(first))) {
		text = first // Ignore the rest of the file, which may not decode.
	}
	if text, err = textfile.Decode(name, text); err != nil {
		return "", err
	}
	for i, line := range strings.Split(string(text), "\n") {
		line = Trim(line)
		if isToken(line) {
			return line, nil
		} else if line != "" {
			return "", &textfile.Error{Name: name, Line: i + 1,
				Cause: "a token has no spaces and only ASCII characters; put it alone on the first line"}
		}
	}
	return "", fmt.Errorf("%s holds no token; put the token on its first line", name)
}

// isToken reports whether text is not empty, and has only printable ASCII characters other than space.
func isToken(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// ReadPEM reads a certificate or key file into the form that encoding/pem accepts.
func ReadPEM(name string) ([]byte, error) {
	data, err := readFileLimited(TrimPath(name), "a PEM file", pemFileBytesMax)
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
		clean.WriteString(Trim(line) + "\n")
	}
	return clean.Bytes(), nil
}

// errDeclined ends a command that the user didn't confirm.
var errDeclined = errors.New("nothing was changed: answer yes, or pass --yes")

// Ask prints the cluster's name and a question on standard error. It returns errDeclined unless the user answers
// yes.
func (env *Env) Ask(question string) error {
	fmt.Fprintf(env.Stderr, "Cluster: %s\n%s [y/N] ", escapeLine(env.ClusterName()), question)
	answer, err := bufio.NewReader(io.LimitReader(env.Stdin, 100)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	if answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}
