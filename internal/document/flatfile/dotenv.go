package flatfile

import (
	"errors"
	"regexp"
	"strings"
	"sync"
)

var (
	variableName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\pL\pM\pN_./:-]+$`)
	})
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
			text = rest
			number++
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
		if len(words) != 1 || !variableName().MatchString(words[0]) {
			return &Error{number, errors.New(`invalid name before "="; use letters, digits and _ . - / : only`)}
		}

		afterEquals := len(left) + 1
		value, rest, err := cutValue(text[afterEquals:], number)
		if err != nil {
			return &Error{number, err}
		}
		statement := text[:len(text)-len(rest)] // A quoted value may span several lines.
		assignment := Assignment{
			Name:              words[0],
			Value:             value,
			Raw:               strings.TrimRight(statement[afterEquals:], " \t\n"),
			Line:              number,
			Exported:          exported,
			SpaceBeforeEquals: strings.HasSuffix(left, " "),
		}
		assignment.AmbiguousSpace = hasAmbiguousSpace(assignment, line)
		if err := r.Assign(assignment); err != nil {
			return err
		}
		number += strings.Count(statement, "\n")
		text = rest
	}
	return nil
}

// hasAmbiguousSpace reports whether programs disagree on the white space of an unquoted value. line is the first line
// of the assignment. a.Raw still has any quotes, so comparing it with a.Value shows that the value is unquoted.
func hasAmbiguousSpace(a Assignment, line string) bool {
	if strings.TrimSpace(a.Raw) == a.Value && strings.HasSuffix(line, "\t") {
		return true // Node.js keeps the tab.
	}
	isMeantForShell := a.Exported && !a.SpaceBeforeEquals
	if !isMeantForShell {
		return false
	}
	if a.Raw == " "+a.Value {
		return true // In "export A= b", a shell reads an empty value.
	}
	// In "export A=b c", a shell ends the value at the space.
	return strings.HasPrefix(a.Raw, a.Value) && shellWords.MatchString(a.Value)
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
			switch {
			case tail == "" || tail[0] == '#':
				return text[1:i], rest, nil
			case text[i-1] == '=' && strings.Contains(text[:i], "\n"): // This quote opens a later variable's value.
				return "", "", ErrUnclosed
			}
			return "", "", ErrUnbalanced
		}
	}
	return "", "", ErrUnclosed
}
