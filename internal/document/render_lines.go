package document

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// flatFormats are the formats with one assignment per key. An error completes a
// sentence that starts with the key.
var flatFormats = map[Format]func(name, value string) (string, error){
	Env: envLine, Dotenv: dotenvLine, EnvFile: envFileLine, Properties: propertyLine,
}

// renderLines returns one assignment per part, sorted by name.
func (w *Workspace) renderLines(parts []namedPart, o RenderOptions, warns *warnings) (document []byte, err error) {
	if o.Format != Env { // A shell gets the stored bytes.
		if err := w.convertParts(parts); err != nil {
			return nil, err
		}
	}
	err = w.Run(memoryToRenderLines(parts, o.Format), func() error {
		if err := renameParts(parts, o); err != nil {
			return err
		}
		var out docmodel.LimitedBuffer
		for _, part := range parts {
			if isNull(part.Part) {
				part.Value = nil // As in a file, a null is an empty value, and not the word null.
			}
			line, err := formatAssignment(part, o.Format)
			if err != nil {
				return &RenderError{Keys: []string{part.Key}, Reason: err.Error()}
			}
			warns.checkVariable(part.Key, part.name, o.Format)
			if _, err := out.Write([]byte(line)); err != nil {
				return err
			}
		}
		document = out.Bytes()
		return nil
	})
	return document, err
}

// isNull reports whether a value is the null of JSON or YAML.
func isNull(p Part) bool {
	switch string(bytes.TrimSpace(p.Value)) {
	case "null":
		return IsJSON(p.MediaType) || IsYAML(p.MediaType)
	case "~", "Null", "NULL":
		return IsYAML(p.MediaType)
	}
	return false
}

// renameParts gives the parts their names in the format and sorts them by name.
func renameParts(parts []namedPart, o RenderOptions) error {
	noun, rename := o.naming()
	for i := range parts {
		parts[i].name = rename(parts[i].name)
	}
	sortByName(parts)
	for i := 1; i < len(parts); i++ {
		if a, b := parts[i-1], parts[i]; a.name == b.name {
			return &RenderError{Keys: []string{a.Key, b.Key}, Reason: "are both the " + noun + " " + a.name}
		}
	}
	return nil
}

// naming returns the format's word for an assignment, "property" or "variable", and the function that turns a
// key's name into the assignment's name.
func (o RenderOptions) naming() (noun string, rename func(string) string) {
	if o.Format == Properties {
		return "property", strings.NewReplacer("/", ".").Replace
	}
	return "variable", func(name string) string { return variableName(name, o.KeepCase) }
}

func sortByName(parts []namedPart) {
	slices.SortFunc(parts, func(a, b namedPart) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.Key, b.Key))
	})
}

// formatAssignment returns a part's line in a format, or an error if the format can't carry it.
func formatAssignment(part namedPart, format Format) (string, error) {
	if format != Env && !utf8.Valid(part.Value) {
		return "", fmt.Errorf("is not text in UTF-8 or its declared charset, so %s can't carry it", format)
	}
	if format.HasVariables() && bytes.IndexByte(part.Value, 0) >= 0 {
		return "", errors.New("has a NUL byte, which no variable can hold")
	}
	return flatFormats[format](part.name, string(part.Value))
}

// memoryToRenderLines estimates the peak memory of renderLines.
func memoryToRenderLines(parts []namedPart, format Format) int64 {
	var output int64
	for _, part := range parts {
		output += escapedLength(part.name, format) + escapedLength(part.Value, format)
	}
	return int64(len(parts))*docmodel.ItemBytes + 4*min(output, 2*MaxRenderBytes)
}

// escapedLength estimates the length of a name or value in a line.
func escapedLength[T string | []byte](text T, format Format) (length int64) {
	for i := range len(text) {
		switch c := text[i]; {
		case format == Properties && (c < ' ' || c > '~' || c == '\\'):
			length += 6
		case format == Env && c == '\'':
			length += 4
		default:
			length++
		}
	}
	return length
}

// envLine quotes any bytes for a POSIX shell. Within single quotes, only the
// single quote itself is special (POSIX.1-2024, XCU 2.2.2).
func envLine(name, value string) (string, error) {
	if isShellReserved(name) {
		return "", fmt.Errorf("is the variable %s, which shells reserve", name)
	}
	return name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'\n", nil
}

// dotenvLine picks a quoting that Node.js and Compose both read literally. Node.js
// can't escape a quote and drops carriage returns. Compose expands $ outside single
// quotes, and lets a backslash escape the closing quote.
func dotenvLine(name, value string) (string, error) {
	switch {
	case strings.Contains(value, "\r"):
		return "", errors.New("has a carriage return, which dotenv can't carry")
	// Try single quotes, then double quotes, then none.
	case !strings.Contains(value, "'") && !strings.HasSuffix(value, `\`):
		return name + "='" + value + "'\n", nil
	case !strings.ContainsAny(value, `"\$`):
		return name + `="` + value + "\"\n", nil
	case !strings.ContainsAny(value, "\n#$") && !strings.ContainsAny(value[:1], "'\"`") &&
		strings.TrimSpace(value) == value:
		return name + "=" + value + "\n", nil
	}
	return "", errors.New("has a mix of quotes and special characters that dotenv can't carry")
}

// maxEnvFileLineBytes is the longest line, with its newline, that Docker and kubectl read.
const maxEnvFileLineBytes = 64 << 10

// envFileLine writes the value unquoted: Docker and kubectl take the rest of the line.
func envFileLine(name, value string) (string, error) {
	if strings.Contains(value, "\n") || strings.HasSuffix(value, "\r") {
		return "", errors.New("has a line break, which env-file can't carry")
	}
	line := name + "=" + value + "\n"
	if len(line) > maxEnvFileLineBytes {
		return "", fmt.Errorf("needs a line of %d bytes; the limit of env-file is %d", len(line), maxEnvFileLineBytes)
	}
	return line, nil
}

// variableName replaces every character but ASCII letters and digits with '_', and
// puts '_' before a leading digit.
func variableName(key string, keepCase bool) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z' && !keepCase:
			return r - 'a' + 'A'
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
			return r
		}
		return '_'
	}, key)
	if name[0] <= '9' {
		name = "_" + name
	}
	return name
}

// shellNames are variables that a shell interprets or sets itself, in POSIX (POSIX.1-2024, XCU 2.5.3) or in bash
// ("Shell Variables" in its manual). Assigning one could execute the value, change the meaning of later lines,
// end the script, or have no effect.
var shellNames = func() map[string]bool {
	names := map[string]bool{}
	for _, list := range []string{
		// The shell executes these as commands, or reads scripts from them.
		"ENV PS0 PS1 PS2 PS3 PS4 PROMPT_COMMAND MAILPATH FPATH",
		// These control word splitting, expansion, the search for commands and directories, timeouts and where
		// the shell writes.
		"PATH IFS CDPATH PWD OLDPWD GLOBIGNORE EXECIGNORE POSIXLY_CORRECT FUNCNEST OPTIND OPTERR TMOUT HISTFILE",
		// These are read-only. Setting one ends the script, so later variables stay unset.
		"UID EUID PPID SHELLOPTS BASHOPTS",
		// The shell overwrites these with its own values.
		"_ BASH BASHPID RANDOM SRANDOM SECONDS LINENO EPOCHSECONDS EPOCHREALTIME DIRSTACK FUNCNAME GROUPS HISTCMD PIPESTATUS",
	} {
		for _, name := range strings.Fields(list) {
			names[name] = true
		}
	}
	return names
}()

// shellPrefixes are the prefixes of bash's own variables, including exported functions (BASH_FUNC_), and of the
// variables that control the dynamic loaders of Linux and macOS.
var shellPrefixes = []string{"BASH_", "LD_", "DYLD_"}

// isShellReserved reports whether a shell or the dynamic loader gives a variable a special meaning, so that it
// can't carry a plain setting.
func isShellReserved(name string) bool {
	return shellNames[name] || slices.ContainsFunc(shellPrefixes, func(prefix string) bool {
		return strings.HasPrefix(name, prefix)
	})
}

// propertyLine writes a line for java.util.Properties. It is pure ASCII, so readers
// that assume Latin-1 and readers that assume UTF-8 agree.
func propertyLine(name, value string) (string, error) {
	return flatfile.EscapeProperty(name, `\ =:#!`) + "=" + flatfile.EscapeProperty(value, `\`) + "\n", nil
}
