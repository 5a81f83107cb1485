package exchange

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// Format is a file format for import or export.
type Format string

// The formats. Auto detects all but EnvFile and Nested.
const (
	Auto       Format = "auto"
	Lines      Format = "lines"
	Directory  Format = "directory"
	ConfigMap  Format = "configmap"
	Consul     Format = "consul"
	Etcd       Format = "etcd"
	Dotenv     Format = "dotenv"
	EnvFile    Format = "env-file"
	Properties Format = "properties"
	Nested     Format = "nested"
)

// maxTextBytes limits the formats that people write by hand.
const maxTextBytes = 64 << 20

// maxFileBytes returns the size of the largest file of the format.
func (f Format) maxFileBytes() int64 {
	if f == Dotenv || f == EnvFile || f == Properties || f == Nested {
		return maxTextBytes
	}
	return maxInputBytes
}

// parsers maps each file format to its parser. All parsers take UTF-8 text with LF line ends.
var parsers = map[Format]func(s *Source, text []byte, name string) error{
	Lines:      (*Source).readLines,
	ConfigMap:  (*Source).readConfigMaps,
	Consul:     (*Source).readConsul,
	Etcd:       (*Source).readEtcd,
	Dotenv:     (*Source).readDotenv,
	EnvFile:    (*Source).readEnvFile,
	Properties: (*Source).readProperties,
	Nested:     (*Source).readNested,
}

// ReadPath reads a file or directory of keys that will be stored under prefix. profiles are Spring profiles,
// which select the documents of a file in the format Nested.
func ReadPath(path string, format Format, prefix string, profiles ...string) (*Source, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w; name a readable file or directory, or - for standard input", err)
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !info.IsDir() {
		return Read(file, path, format, prefix, profiles...)
	}
	if format != Auto && format != Directory {
		return nil, fmt.Errorf("%s is a directory; import it with --format directory", path)
	}
	s := newSource(prefix)
	if err := s.readDirectory(path); err != nil {
		return nil, err
	}
	return s, nil
}

// Read reads a file of keys that will be stored under prefix. The name appears in
// messages, and helps Auto.
func Read(r io.Reader, name string, format Format, prefix string, profiles ...string) (*Source, error) {
	if format != Auto && parsers[format] == nil {
		return nil, fmt.Errorf("%s is not a %s; omit --format to detect its format", name, format)
	}
	// TOML may look like dotenv, but has types, which its keys would lose.
	if (format == Auto || format == Nested) && document.FileFormat(document.Part{Key: name}) == document.TOML {
		return nil, fmt.Errorf("%s is TOML, which import can't split into keys; store the file whole with conclave put, or import its directory", name)
	}
	data, err := readInput(r, name, format)
	if err != nil {
		return nil, err
	}
	s := newSource(prefix)
	s.profiles = profiles
	isProperties := format == Properties || (format == Auto && formatByName(name, data) == Properties)
	label := textfile.Label{IsProperties: isProperties}
	if label.Encoding(data) == textfile.Latin1 {
		s.note("not UTF-8, so read as ISO 8859-1 like Java", name)
	}
	text, err := prepareText(label, data, name, format)
	if err != nil {
		return nil, err
	}
	if format == Auto {
		s.formatDetected = true
		if format, err = detect(text, name); err != nil {
			return nil, err
		}
		s.Guessed = format == Dotenv && formatByName(name, text) == Auto
	}
	// A detected format may have a lower limit than readInput could apply.
	if int64(len(data)) > format.maxFileBytes() {
		return nil, tooLarge(name, format.maxFileBytes())
	}
	if err := parsers[format](s, text, name); err != nil {
		return nil, err
	}
	return s, nil
}

// prepareText returns a file as detect and the parsers need it: UTF-8 with LF line ends, and with nothing at its start
// that would hide its format.
func prepareText(label textfile.Label, data []byte, name string, format Format) ([]byte, error) {
	text, err := label.Decode(name, data)
	if err != nil {
		return nil, err
	}
	// Nested JSON may have comments. Remove them before checkStart, which refuses a leading one.
	if format == Nested {
		text = withoutJSONComments(text, name)
	}
	if err := checkStart(text, name); err != nil {
		return nil, err
	}
	return text, nil
}

// readInput reads a whole file. It refuses an oversized or plainly binary one after the first block.
func readInput(r io.Reader, name string, format Format) ([]byte, error) {
	buffered := bufio.NewReader(r)
	head, err := buffered.Peek(buffered.Size())
	// head is the whole input. Don't read again, because a terminal would wait for more.
	if errors.Is(err, io.EOF) {
		return head, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if format == Auto {
		format = formatByName(name, head)
	}
	if file, ok := r.(fs.File); ok {
		if info, err := file.Stat(); err == nil && info.Size() > format.maxFileBytes() {
			return nil, tooLarge(name, format.maxFileBytes())
		}
	}
	if bytes.Contains(head, make([]byte, 8)) { // more zeros than UTF-32 text has in a row
		return nil, fmt.Errorf("%s is a binary file; unpack it, or store it as one value with conclave put", name)
	}
	return readAll(buffered, name, format.maxFileBytes())
}
