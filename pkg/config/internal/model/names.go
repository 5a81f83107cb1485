package model

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/contract/input"
)

// Limits of names, in bytes.
const (
	MaxNamespaceBytes = 63
	MaxKeyBytes       = 512
)

// CheckNamespace returns an InvalidError unless s is a DNS label: 1 to 63 of
// a-z, 0-9 and '-', with no '-' at either end.
func CheckNamespace(s string) error {
	if s == "" || len(s) > MaxNamespaceBytes {
		return input.Invalidf("namespace", "it has %d bytes and must have 1 to %d", len(s), MaxNamespaceBytes)
	}
	for i := range len(s) {
		c := s[i]
		alphanumeric := (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')
		innerHyphen := c == '-' && i > 0 && i < len(s)-1
		if !alphanumeric && !innerHyphen {
			return input.Invalidf("namespace", "%q at byte %d: use a DNS label (a-z, 0-9 and inner '-')", c, i)
		}
	}
	return nil
}

// CheckKey returns an InvalidError unless s is a key: 1 to 512 bytes of UTF-8
// in segments separated by '/', none of them empty, "." or "..", and without
// control characters. Keys are compared byte by byte; nothing is normalised.
//
// Apply and Restore call it too, so its rules must never change: a stricter rule would reject existing logs and
// snapshots, and members of different versions would diverge. A rule for new writes only belongs in
// config.Put.Encode.
func CheckKey(s string) error {
	if s == "" || len(s) > MaxKeyBytes {
		return input.Invalidf("key", "it has %d bytes and must have 1 to %d", len(s), MaxKeyBytes)
	}
	if err := checkText("key", s); err != nil {
		return err
	}
	return checkSegments("key", s, len(s))
}

// CheckPrefix returns an InvalidError unless some valid key starts with s. The empty
// prefix is valid.
func CheckPrefix(s string) error {
	if len(s) > MaxKeyBytes {
		return input.Invalidf("prefix", "it has %d bytes; the limit is %d", len(s), MaxKeyBytes)
	}
	if err := checkText("prefix", s); err != nil {
		return err
	}
	// The text after the last slash is an incomplete segment, so it isn't checked.
	return checkSegments("prefix", s, strings.LastIndexByte(s, '/'))
}

// checkText rejects invalid UTF-8 and control characters.
func checkText(what, s string) error {
	for i, r := range s {
		// Printable ASCII is by far the most common case.
		if r >= ' ' && r < unicode.MaxASCII {
			continue
		}
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)) {
			return input.Invalidf(what, "byte %d (0x%02x) is not UTF-8", i, s[i])
		}
		if unicode.IsControl(r) {
			return input.Invalidf(what, "control character %U at byte %d", r, i)
		}
	}
	return nil
}

// checkSegments checks the segments of s that end at or before end.
func checkSegments(what, s string, end int) error {
	for start := 0; start <= end; {
		length := strings.IndexByte(s[start:], '/')
		if length < 0 {
			length = len(s) - start
		}
		switch segment := s[start : start+length]; segment {
		case "", ".", "..":
			return input.Invalidf(what, "segment %q at byte %d: a segment may not be empty, \".\" or \"..\"", segment, start)
		}
		start += length + 1
	}
	return nil
}

// MaxReleaseNameBytes is the length of the longest name of a release.
const MaxReleaseNameBytes = 128

// CheckReleaseName returns an InvalidError unless s has 1 to 128 ASCII letters,
// digits, '.', '_' or '-', and starts with a letter or digit.
func CheckReleaseName(s string) error {
	if s == "" || len(s) > MaxReleaseNameBytes {
		return input.Invalidf("release", "its name has %d bytes and must have 1 to %d", len(s), MaxReleaseNameBytes)
	}
	for i, c := range s {
		alphanumeric := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
		laterPunctuation := i > 0 && (c == '.' || c == '_' || c == '-')
		if !alphanumeric && !laterPunctuation {
			return input.Invalidf("release", "%q at byte %d of its name: use letters and digits, and after the first also '.', '_' and '-'", c, i)
		}
	}
	return nil
}

// CheckRelease checks the namespace, name and prefix of a release.
func CheckRelease(namespace, name, prefix string) error {
	if err := CheckNamespace(namespace); err != nil {
		return err
	}
	if err := CheckReleaseName(name); err != nil {
		return err
	}
	return CheckPrefix(prefix)
}

// CheckReason returns an InvalidError unless s has at most MaxReasonBytes of UTF-8 and no
// control characters.
func CheckReason(s string) error {
	if len(s) > MaxReasonBytes {
		return input.Invalidf("reason", "it has %d bytes; the limit is %d", len(s), MaxReasonBytes)
	}
	return checkText("reason", s)
}

// MaxIdempotencyKeyBytes is the length of the longest idempotency key.
const MaxIdempotencyKeyBytes = 255

// CheckIdempotencyKey returns an InvalidError unless s is an idempotency key: 1
// to 255 bytes of printable ASCII.
func CheckIdempotencyKey(s string) error {
	if s == "" || len(s) > MaxIdempotencyKeyBytes {
		return input.Invalidf("idempotency key", "it has %d bytes and must have 1 to %d", len(s), MaxIdempotencyKeyBytes)
	}
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return input.Invalidf("idempotency key", "byte %d (0x%02x) is not printable ASCII", i, s[i])
		}
	}
	return nil
}

// Delimiter is the one character that can group keys.
const Delimiter = "/"

// NextKey returns the smallest string after a listed item. If item ends in Delimiter, the result is after all
// keys with that prefix.
func NextKey(item string) string {
	if common, ok := strings.CutSuffix(item, Delimiter); ok {
		return common + string(Delimiter[0]+1)
	}
	return item + "\x00"
}
