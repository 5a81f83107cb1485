package agent

import (
	"fmt"
	"iter"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file checks the sizes and names of NAME=value lines, before they become a program's environment.

// The kernel refuses to start a program whose environment is too large. In a restart, that would show only after
// the old program has stopped. So the agent rejects a document above these limits beforehand.
const (
	// variableBytesMax is Linux's limit for one NAME=value, without the terminating zero byte.
	variableBytesMax    = 128<<10 - 1
	environmentBytesMax = 512 << 10
	// variableOverhead is what each variable takes besides its text: an 8-byte pointer and a zero byte.
	variableOverhead = 9
)

// parseVariables converts a document in the format env to NAME=value pairs, and checks their size limits.
func parseVariables(env []byte) ([]string, error) {
	variables, err := parseWithStoredNames(env)
	if err != nil {
		return nil, err
	}
	pairs := make([]string, len(variables))
	total := 0
	for i, v := range variables {
		pairs[i] = v.Name + "=" + v.Value
		if len(pairs[i]) > variableBytesMax {
			return nil, fmt.Errorf("variable %s has %d bytes, over the limit of %d; use --to FILE",
				v.Name, len(pairs[i]), variableBytesMax)
		}
		total += len(pairs[i]) + variableOverhead
	}
	if total > environmentBytesMax {
		return nil, fmt.Errorf("the variables need %d bytes, over the limit of %d; use --to FILE", total, environmentBytesMax)
	}
	return pairs, nil
}

// checkReservedNames returns an error if a document sets a reserved variable, such as PATH. Nodes refuse those
// names only in the format env, so the agent has to check dotenv and env-file itself.
func checkReservedNames(format client.Format, text []byte) error {
	for name := range variableNames(format, text) {
		if document.IsReserved(name) {
			return fmt.Errorf("the variable %s is reserved; rename its key", name)
		}
	}
	return nil
}

// LoaderVariable returns GLIBC_TUNABLES or GCONV_PATH if a rendered document sets that variable, and otherwise
// "". Both can make the C library load code. Nodes don't treat them as reserved, so they need this separate
// check.
func LoaderVariable(format client.Format, text []byte) string {
	for name := range variableNames(format, text) {
		if name == "GLIBC_TUNABLES" || name == "GCONV_PATH" {
			return name
		}
	}
	return ""
}

// variableNames yields the NAME of each NAME=value in a document. It yields nothing for other formats, such as
// JSON.
func variableNames(format client.Format, rendered []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !document.Format(format).HasVariables() {
			return
		}
		for text := string(rendered); text != ""; {
			name, rest, _ := strings.Cut(text, "=")
			if !yield(name) {
				return
			}
			// A quoted value may span lines, which must not be mistaken for variables. env-file has no quoting.
			if format != client.FormatEnvFile {
				rest = skipQuoted(rest)
			}
			_, text, _ = strings.Cut(rest, "\n")
		}
	}
}

// skipQuoted returns what follows the quoted value at the start of text, if there is one. The value may have
// several quoted parts, with an escaped apostrophe between them, as in a shell.
func skipQuoted(text string) string {
	for text != "" && (text[0] == '\'' || text[0] == '"') {
		quote := text[:1]
		_, text, _ = strings.Cut(text[1:], quote)
		text = strings.TrimPrefix(text, `\'`) // env writes it's as 'it'\''s'.
	}
	return text
}
