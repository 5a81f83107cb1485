package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// Error says where and why a file can't be read.
type Error struct {
	Name  string
	Line  int // from 1
	Cause string
}

func (e *Error) Error() string { return fmt.Sprintf("%s, line %d: %s", e.Name, e.Line, e.Cause) }

const byteOrderMark = "\xef\xbb\xbf"

// Decode returns the text of the named file as UTF-8 with LF line ends and no byte order
// mark. A lone CR ends a line only in a file without LF. The result may share memory with
// data. The error is an *Error.
func Decode(name string, data []byte) ([]byte, error) {
	text, err := UTF8(name, data)
	if err != nil {
		return nil, err
	}
	return unixLines(bytes.TrimRight(text, "\x1a")), nil // 0x1a is the end-of-file mark of DOS.
}

// UTF8 is like Decode, but keeps the line ends.
func UTF8(name string, data []byte) ([]byte, error) {
	text, cause := transcode(data)
	if cause != "" {
		return nil, &Error{name, Line(text, len(text)), cause}
	}
	for bytes.HasPrefix(text, []byte(byteOrderMark)) {
		text = text[len(byteOrderMark):]
	}
	return text, nil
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

// transcode returns data as UTF-8. On failure, it returns the text before the first invalid byte, and the cause.
func transcode(data []byte) (text []byte, cause string) {
	if bytes.HasPrefix(data, []byte("\x1f\x8b")) || bytes.HasPrefix(data, []byte("PK\x03\x04")) {
		return nil, "the file is a gzip or zip archive; unpack it first"
	}
	if width, order := detectEncoding(data); width > 1 {
		text, cause = fromWide(data, width, order)
	} else {
		text, cause = validPrefix(data)
	}
	if i := bytes.IndexByte(text, 0); i >= 0 {
		return text[:i], "a NUL byte: the file is binary or mixes encodings; save it as UTF-8 text"
	}
	return text, cause
}

// WideEncoding returns a name such as UTF-16LE, or "" for a text of single bytes.
func WideEncoding(data []byte) string {
	if width, order := detectEncoding(data); width > 1 {
		// The order's name starts with L or B.
		return fmt.Sprintf("UTF-%d%cE", 8*width, order.String()[0])
	}
	return ""
}

// detectEncoding returns the size and byte order of a code unit. Without a byte order mark, the
// position of the zero bytes decides.
func detectEncoding(data []byte) (width int, order binary.ByteOrder) {
	for _, width := range []int{4, 2} {
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			if len(data) < width {
				continue
			}
			if codeUnit(data, width, order) == 0xfeff || mostlyLatin(data, width, order) {
				return width, order
			}
		}
	}
	return 1, nil
}

// mostlyLatin reports whether the first code unit and most of the next ones are below 256. Checking only the
// first would mistake any file with a NUL as its second byte for UTF-16.
func mostlyLatin(data []byte, width int, order binary.ByteOrder) bool {
	units, latin := min(len(data)/width, 256), 0
	for i := range units {
		if r := codeUnit(data[i*width:], width, order); r > 0 && r < 256 {
			latin++
		} else if i == 0 {
			return false
		}
	}
	return 2*latin > units
}

func codeUnit(data []byte, width int, order binary.ByteOrder) rune {
	if width == 2 {
		return rune(order.Uint16(data))
	}
	return rune(order.Uint32(data))
}

// fromWide converts UTF-16 or UTF-32 to UTF-8. Its results are like transcode's.
func fromWide(data []byte, width int, order binary.ByteOrder) (text []byte, cause string) {
	codec := unicode.UTF16(order == binary.LittleEndian, unicode.IgnoreBOM)
	if width == 4 {
		codec = utf32.UTF32(order == binary.LittleEndian, utf32.IgnoreBOM)
	}
	// The decoder replaces an invalid code unit instead of failing. A round trip finds it.
	whole := data[:len(data)-len(data)%width]
	text, _ = codec.NewDecoder().Bytes(whole)
	again, _ := codec.NewEncoder().Bytes(text)
	for i := range whole {
		if i == len(again) || again[i] != whole[i] {
			text, _ = codec.NewDecoder().Bytes(whole[:i-i%width])
			return text, fmt.Sprintf("invalid UTF-%d; save the file as UTF-8", 8*width)
		}
	}
	if len(whole) < len(data) {
		return text, fmt.Sprintf("the UTF-%d text ends inside a character: it is truncated or mixes encodings; save it as UTF-8", 8*width)
	}
	return text, ""
}

// validPrefix returns the longest prefix of data that is UTF-8, and a cause if that is not all of data.
func validPrefix(data []byte) (text []byte, cause string) {
	if utf8.Valid(data) {
		return data, ""
	}
	for i := 0; ; {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return data[:i], fmt.Sprintf("byte 0x%02X is not UTF-8: the encoding may be Latin-1 or a Windows code page; save the file as UTF-8", data[i])
		}
		i += size
	}
}
