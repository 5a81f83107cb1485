package textfile

import (
	"bytes"
	"path"
	"regexp"
	"strings"
)

// This file recognizes a file whose lines were joined, as curl -d @FILE does. The result often still parses: a
// comment swallows all later lines, and a=1 followed by b=2 becomes one property.

// FormType is the media type that curl -d sends by default.
const FormType = "application/x-www-form-urlencoded"

// JoinedWarning completes a sentence that starts with the key of such a file.
const JoinedWarning = "seems to have lost its line breaks, as with curl -d @FILE; " +
	"upload it with curl -T FILE and its Content-Type, or end it with a line break if it is meant to be one line"

// joinedBytesMax is how much of a line LooksJoined searches.
const joinedBytesMax = 16 << 10

var (
	// enclosedValue matches a value in quotes or brackets, which may contain anything.
	enclosedValue = regexp.MustCompile(`(^|[:=-] *|[&!]\w+ +)("(\\.|[^"\\])*"|('[^']*')+|\{.*\}|\[.*\])`)
	// joinedYAML matches a field after a comment or another field, a second list item, or text that touches ---.
	joinedYAML = regexp.MustCompile(`((^|\s)#|:\s).*\S:\s|:\s+- |^(#|- ).*[^\s-]- |^---[^\s-]`)
	// joinedComment matches an assignment after a comment, and a second property of the form name: value.
	joinedComment = regexp.MustCompile(`^\s*[#!].*\w(\s*=|: )|^[\w.-]+: .*\w: `)
	// joinedAnywhere matches what is unusual in one line of any text: a field that touches the value or the indentation
	// of another, a field after a comment, and the starts of joined YAML lists and documents and of commented JSON.
	joinedAnywhere = regexp.MustCompile(`^[a-z_][\w.-]*:( (\S*[0-9.]|true|false)\S*: | {2,}\S|\s*- )|^# .*\w(=|: )|^- .*[^\s-]- |^---\w+: |^//.*\{`)
	// lastWord matches the end of a text that can be a name.
	lastWord = regexp.MustCompile(`[\w.:/-]*$`)
	// urlStart matches a URL's scheme. Its path and query may have any number of equals signs.
	urlStart = regexp.MustCompile(`^[\w+:]+://`)
	// upperCaseName matches the usual name of a variable, and gluedVariable such a name at the end of a value.
	upperCaseName = regexp.MustCompile(`^(export )?[A-Z][A-Z0-9_]*$`)
	gluedVariable = regexp.MustCompile(`(^[0-9][\w.]*|[a-z.-][0-9]*)[A-Z][A-Z0-9_]*$`)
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
	return joinedComment.Match(line) || hasJoinedAssignments(string(line), isFromCurl)
}

// IsCurl reports whether a User-Agent is curl's. curl -d joins the lines of a file whatever the Content-Type, while
// other clients send a line only if their user wrote it.
func IsCurl(userAgent string) bool { return strings.HasPrefix(userAgent, "curl/") }

// FormMistake says how curl -F or curl -d has corrupted a file. It returns "" for any other value. sentType and
// userAgent are headers of the upload, and format is as for LooksJoined.
func FormMistake(name, format, sentType, userAgent string, value []byte) string {
	switch {
	case strings.HasPrefix(sentType, "multipart/form-data") && path.Ext(name) != "":
		return "the body is a form, as curl -F sends it, so readers would get the file inside a wrapper; " +
			"upload it with curl -T FILE and its Content-Type"
	case (sentType == FormType || IsCurl(userAgent)) && LooksJoined(name, format, sentType, value):
		return "the file has lost its line breaks, as with curl -d @FILE, so readers would get one line; " +
			"upload it with curl -T FILE and its Content-Type, or end it with a line break if it is meant to be one line"
	}
	return ""
}

// LooksJoinedInAnyFormat is LooksJoined for a value whose name and media type show no format. Most such values are
// meant to be one line, so it needs stronger evidence.
func LooksJoinedInAnyFormat(value []byte) bool {
	if !MayBeJoined(value) || urlStart.Match(value) {
		return false
	}
	line := withoutEnclosedValues(value[:min(len(value), joinedBytesMax)])
	return joinedAnywhere.Match(line) || hasJoinedAssignments(string(line), false)
}

// hasJoinedAssignments reports whether a name touches the value of an earlier assignment, as B does in A=1B=2. One line
// may have several assignments too, but something separates those, as in host=db port=5432.
//
// In a=b=c, b may be a part of the value, or the next line's name. That counts only if isSuspect is set.
func hasJoinedAssignments(line string, isSuspect bool) bool {
	pieces := strings.Split(line, "=")
	hasVariables := upperCaseName.MatchString(strings.TrimSpace(pieces[0]))
	for i := 1; i < len(pieces)-1; i++ {
		piece, next := pieces[i], pieces[i+1]
		isPadding := next == "" || strings.IndexAny(next, ",;&") == 0 // Base64 may end in =.
		// The piece ends in the name of the next assignment, and may start with the value of the previous one.
		trimmed := strings.TrimSpace(piece)
		name := lastWord.FindString(trimmed)
		if isPadding || name == "" {
			continue
		}
		value := strings.TrimSuffix(trimmed, name)
		isOption := strings.HasPrefix(name, "-")
		isQueryParameter := strings.HasSuffix(value, "?") || strings.HasSuffix(value, "&")
		var isJoined bool
		switch {
		case !isSuspect && (isOption || isQueryParameter):
			isJoined = false // As in -Dfile.encoding=UTF-8, or ?useSSL=false.
		case hasVariables && gluedVariable.MatchString(name):
			isJoined = !isOption
		case hasVariables:
			isJoined = isSuspect && value == "" && upperCaseName.MatchString(name)
		case value == "":
			// A name alone rarely has these characters, so they come from a value.
			isJoined = isSuspect || strings.ContainsAny(name, "0123456789./") || strings.HasPrefix(next, " ")
		default:
			isJoined = !strings.ContainsAny(value[len(value)-1:], " ,;&?|(") || (isSuspect && piece != trimmed)
		}
		if isJoined {
			return true
		}
	}
	return false
}

// withoutEnclosedValues replaces each value in quotes or brackets with a digit.
func withoutEnclosedValues(line []byte) []byte {
	return enclosedValue.ReplaceAll(line, []byte("${1}0"))
}
