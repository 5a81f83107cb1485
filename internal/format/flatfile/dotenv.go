package flatfile

import (
	"errors"
	"regexp"
	"strings"
)

var (
	variableName = regexp.MustCompile(`^[\pL\pM\pN_./:-]+$`)
	// variableUse matches an unescaped $NAME, ${ or $(.
	variableUse   = regexp.MustCompile(`(^|[^\\])\$[A-Za-z_{(]`)
	inlineComment = regexp.MustCompile(`[ \t]#`)
	// shellWords matches a value with a space that isn't escaped or inside $(...). A shell ends the value there.
	shellWords = regexp.MustCompile(`^(?:[^\\$]|\\.|\$[^( ]|\$\([^)]*\))*\$? `)
	// composeEscapes decodes a double-quoted value as Docker Compose does.
	composeEscapes = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t", `\"`, `"`, `\\`, `\`, `\$`, `$`)
	// commonEscapes decodes only the escapes that need no warning.
	commonEscapes = strings.NewReplacer(`\n`, "\n", `\"`, `"`)
)

// These are causes of an Error from Reader.Dotenv. Reader.EnvFile accepts the same text, because it doesn't
// interpret quotes.
var (
	ErrUnbalanced = errors.New("the quotes are unbalanced; quote the whole value")
	ErrUnclosed   = errors.New("the closing quote is missing; add it")
)

// Dotenv reads NAME=value statements with optional export, quotes and comments.
// It uses no library: godotenv turns pa$SWORD into "pa" and quotes the file in its errors,
// and go-envparse drops the value of COLOR=#fff and has no multi-line values.
func (r Reader) Dotenv(text []byte) error {
	return r.readVariables(string(text), r.cutDotenvValue)
}

// EnvFile reads the format of Docker and kubectl: the value is the rest of the line.
func (r Reader) EnvFile(text []byte) error {
	return r.readVariables(string(text), func(text string, lineNumber int) (value, rest string, err error) {
		value, rest, _ = strings.Cut(text, "\n")
		if isQuoted(value) || strings.TrimSpace(value) != value {
			r.warn(lineNumber, "quotes and white space around a value stay in it, as in Docker; remove them, or use --format dotenv")
		}
		return value, rest, nil
	})
}

func isQuoted(value string) bool {
	return len(value) > 1 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0]
}

// readVariables reads assignments. cutValue splits the text after "=" into the value
// and the following lines.
func (r Reader) readVariables(
	text string, cutValue func(text string, lineNumber int) (value, rest string, err error),
) error {
	for number := 1; text != ""; {
		line, rest, _ := strings.Cut(text, "\n")
		if trimmed := strings.TrimFunc(line, IsBlank); trimmed == "" || trimmed[0] == '#' {
			text, number = rest, number+1
			continue
		}
		left, _, found := strings.Cut(line, "=")
		if !found {
			return &Error{number, errors.New(`the line has no "="; write NAME=value, or start a comment with #`)}
		}
		words := strings.FieldsFunc(left, IsBlank)
		exported := len(words) == 2 && strings.EqualFold(words[0], "export")
		if exported {
			words = words[1:]
		}
		if len(words) != 1 || !variableName.MatchString(words[0]) {
			return &Error{number, errors.New(`invalid name before "="; use letters, digits and _ . - / : only`)}
		}
		value, rest, err := cutValue(text[len(left)+1:], number)
		if err != nil {
			return &Error{number, err}
		}
		raw := strings.TrimRight(text[len(left)+1:len(text)-len(rest)], " \t\n")
		spaceBeforeEquals := strings.HasSuffix(left, " ")
		// Programs disagree on the white space of an unquoted value in three cases:
		//
		//   - "export A=b c": a shell ends the value at the space.
		//   - "export A= b": a shell reads an empty value.
		//   - The line ends in a tab, which Node.js keeps.
		//
		// The first two count only in a line meant for a shell, which has export and no space before "=". raw
		// still has any quotes, so comparing it with value shows that the value is unquoted.
		ambiguousSpace := (exported && !spaceBeforeEquals &&
			((strings.HasPrefix(raw, value) && shellWords.MatchString(value)) || raw == " "+value)) ||
			(strings.TrimSpace(raw) == value && strings.HasSuffix(line, "\t"))
		if err := r.Assign(Assignment{words[0], value, raw, number, exported,
			ambiguousSpace, spaceBeforeEquals}); err != nil {
			return err
		}
		text, number = rest, number+strings.Count(text[:len(text)-len(rest)], "\n")
	}
	return nil
}

// cutDotenvValue splits text into one value and the following lines. It warns if other dotenv parsers would read
// the value differently.
func (r Reader) cutDotenvValue(text string, lineNumber int) (value, rest string, err error) {
	quoted := strings.TrimLeft(text, " \t\u00a0")
	// An unquoted value runs to the end of the line, or to a # that follows white space.
	if quoted == "" || !strings.Contains("\"'`", quoted[:1]) {
		value, rest, _ = strings.Cut(text, "\n")
		value = strings.TrimSpace(inlineComment.Split(value, 2)[0])
		if strings.TrimLeft(value, "“”„‘’") != value {
			r.warn(lineNumber, "typographic quotes stay in the value; use straight quotes")
		}
		if strings.Contains(value, "#") {
			r.warn(lineNumber, "# stays in the value, but Node.js starts a comment there; quote the value, or put a space before a comment")
		}
		r.warnVariable(value, lineNumber)
		return value, rest, nil
	}
	value, rest, err = cutQuoted(quoted)
	switch quoted[0] {
	case '\'':
		value = strings.ReplaceAll(value, shellQuote, "'")
	case '"':
		r.warnVariable(value, lineNumber)
		raw := value
		value = composeEscapes.Replace(raw)
		if value != commonEscapes.Replace(raw) || dotenvLosesBackslash(raw) {
			r.warn(lineNumber, `\n, \t, \r, \\ or \$ is read as an escape; use single quotes to keep the backslash`)
		}
	}
	return value, rest, err
}

func (r Reader) warnVariable(value string, lineNumber int) {
	if strings.Contains(value, "$") && variableUse.MatchString(value) {
		r.warn(lineNumber, "$NAME is stored as written, not expanded; write its value, or use single quotes if it is literal")
	}
}

// shellQuote is a single quote inside single quotes, as render's env format writes it.
const shellQuote = `'\''`

// cutQuoted returns the raw text between the quote at text[0] and its closing quote, and the following lines.
func cutQuoted(text string) (raw, rest string, err error) {
	for i, quote := 1, text[0]; i < len(text); i++ {
		switch {
		case quote == '"' && text[i] == '\\':
			i++
		case quote == '\'' && strings.HasPrefix(text[i:], shellQuote):
			i += len(shellQuote) - 1
		case text[i] == quote:
			tail, rest, _ := strings.Cut(text[i+1:], "\n")
			tail = strings.TrimSpace(tail)
			if tail != "" && tail[0] != '#' {
				return "", "", ErrUnbalanced
			}
			return text[1:i], rest, nil
		}
	}
	return "", "", ErrUnclosed
}
