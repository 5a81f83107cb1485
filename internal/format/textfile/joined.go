package textfile

import (
	"bytes"
	"regexp"
)

// This file recognizes a file whose lines were joined, as curl -d @FILE does. The result often still parses: a
// comment swallows all later lines, and a=1 followed by b=2 becomes one property.

// FormType is the media type that curl -d sends by default.
const FormType = "application/x-www-form-urlencoded"

// JoinedWarning completes a sentence that starts with the key of such a file.
const JoinedWarning = "seems to have lost its line breaks, as with curl -d @FILE; " +
	"upload it with curl -T FILE, or end it with a line break if it is meant to be one line"

// joinedBytesMax is how much of a line LooksJoined searches.
const joinedBytesMax = 16 << 10

var (
	// enclosedValue matches a value in quotes or brackets, which may contain anything.
	enclosedValue = regexp.MustCompile(`(^|[:=-] *|[&!]\w+ +)("(\\.|[^"\\])*"|('[^']*')+|\{.*\}|\[.*\])`)
	// joinedYAML matches a field after a comment or another field, a second list item, or text that touches ---.
	joinedYAML = regexp.MustCompile(`((^|\s)#|:\s).*\S:\s|:\s+- |^(#|- ).*[^\s-]- |^---[^\s-]`)
	// joinedAssignments matches an assignment after a comment or another assignment. Base64's padding is none.
	joinedAssignments = regexp.MustCompile(`^\s*[#!].*\w(\s*=|: )|=.*\w\s*=[^=]|^[\w.-]+: .*\w: `)
	// parameterInValue matches name=value within a value, as in a URL's query or the options of a JVM.
	parameterInValue = regexp.MustCompile(`([?&;,]|[ =]-)[\w.:-]+=`)
	// lineBasedName matches the names of other files in which line breaks have a meaning.
	lineBasedName = regexp.MustCompile(`(?i)\.(conf|cfg|cnf|ini|hcl|sh|py|lua|pem|crt)$`)
)

// HasLineBreak reports whether a text has an LF or a CR.
func HasLineBreak(text []byte) bool {
	return bytes.IndexByte(text, '\n') >= 0 || bytes.IndexByte(text, '\r') >= 0
}

// MayBeJoined cheaply rules out most values for LooksJoined, without knowing their format.
func MayBeJoined(value []byte) bool { return !HasLineBreak(value) && bytes.ContainsAny(value, " =") }

// LooksJoined reports whether a value has no line break, not even a final one, but the content of several lines.
// format is json, yaml, toml, properties, dotenv or empty.
func LooksJoined(name, format, mediaType string, value []byte) bool {
	isFromCurl := mediaType == FormType
	if (format == "" && !isFromCurl) || !MayBeJoined(value) {
		return false
	}
	line := bytes.TrimPrefix(value[:min(len(value), joinedBytesMax)], []byte("\ufeff"))
	switch format {
	case "":
		return lineBasedName.MatchString(name) || bytes.HasPrefix(line, []byte("-----BEGIN "))
	case "json":
		return bytes.HasPrefix(line, []byte("//")) && bytes.Contains(line, []byte("{"))
	case "yaml":
		isFlowStyle := bytes.IndexAny(line, "{[") == 0
		return !isFlowStyle && joinedYAML.Match(withoutEnclosedValues(line))
	}
	line = withoutEnclosedValues(line)
	if !isFromCurl {
		line = parameterInValue.ReplaceAll(line, nil)
	}
	return joinedAssignments.Match(line)
}

func withoutEnclosedValues(line []byte) []byte {
	return enclosedValue.ReplaceAll(line, []byte("${1}_"))
}
