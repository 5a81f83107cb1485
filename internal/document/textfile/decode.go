package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// Error says where and why a file can't be read.
type Error struct {
	Name  string
	Line  int // from 1
	Cause string
}

func (e *Error) Error() string {
	if e.Name == "" {
		return Warning{e.Line, e.Cause}.String()
	}
	return fmt.Sprintf("%s, line %d: %s", e.Name, e.Line, e.Cause)
}

// Decode is Label.Decode for a file without a label.
func Decode(name string, data []byte) ([]byte, error) { return Label{}.Decode(name, data) }

// UTF8 is Label.UTF8 for a file without a label.
func UTF8(name string, data []byte) ([]byte, error) { return Label{}.UTF8(name, data) }

// Decode returns the text of the named file as a parser needs it: UTF-8 with LF line ends, and without NUL or a byte
// order mark. A lone CR ends a line only in a file without LF. The result may share memory with data. The error is an
// *Error.
func (l Label) Decode(name string, data []byte) ([]byte, error) {
	text, err := l.UTF8(name, data)
	if err != nil {
		return nil, err
	}
	return unixLines(bytes.TrimRight(text, "\x1a")), nil // 0x1a is the end-of-file mark of DOS.
}

// UTF8 is like Decode, but keeps the line ends.
func (l Label) UTF8(name string, data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\x1f\x8b")) || bytes.HasPrefix(data, []byte("PK\x03\x04")) {
		return nil, &Error{name, 1, "the file is a gzip or zip archive; unpack it first"}
	}
	if l.LacksMark(data) {
		return nil, &Error{name, 1, MissingMark}
	}
	text, err := l.Text(data)
	if invalid, ok := errors.AsType[*Error](err); ok {
		return nil, &Error{name, invalid.Line, invalid.Cause}
	}
	if i := bytes.IndexByte(text, 0); i >= 0 {
		return nil, &Error{name, Line(text, i), "a NUL byte: the file is binary or mixes encodings; save it as UTF-8 text"}
	}
	return bytes.TrimLeft(text, ByteOrderMark), nil // Some tools add a mark to a text that has one.
}

// MissingMark is the cause and the remedy for bytes that Label.LacksMark reports.
const MissingMark = "the file is UTF-16 or UTF-32 without a byte order mark; save it as UTF-8, or with the mark"

// wideStart matches two ASCII characters in UTF-16 or UTF-32, in both byte orders.
var wideStart = regexp.MustCompile(`^(\x00[\t-~]\x00[\t-~]|[\t-~]\x00[\t-~]\x00|(\x00{3}[\t-~]){2}|([\t-~]\x00{3}){2})`)

// LacksMark reports whether data starts like UTF-16 or UTF-32, although neither a byte order mark nor the label says
// so. It only selects a message: such bytes are never decoded.
func (l Label) LacksMark(data []byte) bool {
	start := data[:min(len(data), 8)]
	if bytes.IndexByte(start, 0) < 0 || !wideStart.Match(start) {
		return false
	}
	e := l.Encoding(data)
	return e == plainUTF8 || e == Latin1
}

// Comparable returns a text whose lines can be compared, or false for binary data. It converts
// UTF-16 and UTF-32 to UTF-8. Lines in an unknown encoding, such as Latin-1, keep their bytes.
func Comparable(data []byte) ([]byte, bool) {
	if WideEncoding(data) != "" {
		if text, err := UTF8("", data); err == nil {
			return text, true
		}
	}
	if utf8.Valid(data) {
		return data, true
	}
	isBinary := func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' }
	return data, bytes.Contains(data, []byte("\n")) && !bytes.ContainsFunc(data, isBinary)
}

// unixLines converts CRLF to LF. It converts a lone CR only in a text without LF.
func unixLines(text []byte) []byte {
	switch {
	case !bytes.Contains(text, []byte("\r")):
		return text
	case !bytes.Contains(text, []byte("\n")):
		return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	out := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		out = append(out, bytes.TrimRight(line, "\r\n")...)
		if line[len(line)-1] == '\n' {
			out = append(out, '\n')
		}
	}
	return out
}

// WideEncoding returns a name such as UTF-16LE if data has the byte order mark of UTF-16 or UTF-32, and otherwise "".
func WideEncoding(data []byte) string {
	if e := (Label{}).Encoding(data); e.codec != nil {
		return e.Name
	}
	return ""
}
