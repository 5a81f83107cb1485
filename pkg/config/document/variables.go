package document

import "strings"

// Variable is an environment variable.
type Variable struct{ Name, Value string }

// ParseEnv returns the variables of a document that Render made in the format Env.
// Like Render, it refuses names that shells and loaders reserve, such as PATH and
// LD_PRELOAD. Its error is a *DecodeError.
func ParseEnv(document []byte) ([]Variable, error) {
	var variables []Variable
	for text, line := string(document), 1; text != ""; line++ {
		name, quoted, _ := strings.Cut(text, "=")
		value, rest, ok := cutQuoted(quoted)
		if !ok || name == "" || variableName(name, true) != name || strings.Contains(value, "\x00") {
			return nil, badLine(line, "expected NAME='value', as the format env writes it")
		}
		if IsReserved(name) {
			return nil, badLine(line, "shells reserve the variable %s; rename its key", clip(name))
		}
		variables = append(variables, Variable{name, value})
		text, line = rest, line+strings.Count(value, "\n")
	}
	return variables, nil
}

// IsReserved reports whether the format Env refuses a variable's name.
func IsReserved(name string) bool { return isShells(name) }

// cutQuoted reverses the quoting of envLine, up to the end of the assignment.
func cutQuoted(text string) (value, rest string, ok bool) {
	var pieces []string
	for rest, ok = strings.CutPrefix(text, "'"); ok; rest, ok = strings.CutPrefix(rest, `\''`) {
		value, rest, _ = strings.Cut(rest, "'")
		pieces = append(pieces, value)
		if after, ends := strings.CutPrefix(rest, "\n"); ends {
			return strings.Join(pieces, "'"), after, true
		}
	}
	return "", "", false
}
