package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// parseCommand splits a command at white space outside quotes, and looks up its program.
// A backslash is an ordinary character, as in Windows paths.
func parseCommand(line string) ([]string, error) {
	var words []string
	var quote byte
	inWord := false
	for i, c := range []byte(line) {
		if quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0 {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case quote == 0 && strings.IndexByte("|&;<>", c) >= 0:
			return nil, fmt.Errorf("commands run without a shell; quote the %q, or use sh -c", c)
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case c == quote:
			quote = 0
		default:
			words[len(words)-1] += line[i : i+1]
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("the closing %c is missing", quote)
	}
	if len(words) == 0 {
		return nil, errors.New("the command is empty")
	}
	_, err := exec.LookPath(words[0])
	if err != nil && assignment.MatchString(words[0]) {
		err = errors.New("commands run without a shell; put env before NAME=value, or use sh -c")
	}
	return words, err
}

var (
	// assignment matches a word such as NAME=value.
	assignment = regexp.MustCompile(`^\w+=`)
	quoted     = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	// A shell expands these also within double quotes.
	expansion = regexp.MustCompile("\\$[A-Za-z_{(]|`")
	// A shell interprets these outside quotes: patterns, a home directory, a comment, a second line, an escaped space.
	unquotedSyntax = regexp.MustCompile(`[*?]|(^|\s)[~#]|\n|\\ `)
	// operator matches a whole word that is a shell operator, such as && or 2>&1.
	operator = regexp.MustCompile(`^(&&?|\|\|?|;|<|[12]?>>?|2>&1)$`)
	// scriptFlag matches -c, also after other letters, as in -ec.
	scriptFlag = regexp.MustCompile(`^-[a-z]*c$`)
	// shellName matches the name or path of a shell, such as /bin/bash or pwsh.exe.
	shellName = regexp.MustCompile(`(?i)(^|[/\\])((a|ba|da|k|z|fi|pw)?sh|su|powershell)(\.exe)?$`)
)

// runsShell reports whether a command passes a script to a shell, as sh -c does.
func runsShell(words []string) bool {
	shell := slices.IndexFunc(words, shellName.MatchString)
	return shell >= 0 && slices.ContainsFunc(words[shell:], scriptFlag.MatchString)
}

// shellSyntax returns the first part of a command line that only a shell would interpret, or "".
func shellSyntax(line string, words []string) string {
	if runsShell(words) {
		return ""
	}
	// Blank out single-quoted text, in which a shell expands nothing.
	expanded := quoted.ReplaceAllStringFunc(line, func(text string) string {
		if text[0] == '\'' {
			return "_"
		}
		return text
	})
	if found := expansion.FindString(expanded); found != "" {
		return found[:1]
	}
	unquoted := quoted.ReplaceAllString(strings.TrimSpace(line), "_")
	return strings.TrimLeft(unquotedSyntax.FindString(unquoted), " \t")
}

// warnOfShellSyntax logs a warning for shell syntax in a command that runs without a shell. Syntax such as $NAME or *
// isn't an error, because the program may expect these characters. The log omits the arguments, which
// may hold a password.
func (a *Agent) warnOfShellSyntax() {
	warn := func(where slog.Attr, syntax string) {
		if syntax != "" {
			a.log.Warn("commands run without a shell, so this syntax is passed on as text; use sh -c to interpret it", where,
				"syntax", syntax)
		}
	}
	_, action, _ := strings.Cut(a.options.OnChange, ":")
	warn(slog.String("flag", "--check"), shellSyntax(a.options.Check, a.check))
	warn(slog.String("flag", "--on-change"), shellSyntax(action, a.action.command))
	if runsShell(a.options.Program) {
		return
	}
	for i, word := range a.options.Program {
		syntax := operator.FindString(word)
		if found := expansion.FindString(word); found != "" {
			syntax = found[:1]
		}
		warn(slog.Int("argument", i), syntax)
	}
}
