package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/conclave-dev/conclave/internal/exchange"
)

// OutputFormat is the value of --output.
type OutputFormat string

// The output formats.
const (
	OutputText OutputFormat = "text"
	OutputJSON OutputFormat = "json"
	OutputYAML OutputFormat = "yaml"
)

// Set implements pflag.Value.
func (o *OutputFormat) Set(text string) error {
	switch form := OutputFormat(text); form {
	case OutputText, OutputJSON, OutputYAML:
		*o = form
		return nil
	}
	return errors.New("expected text, json or yaml")
}

func (o *OutputFormat) String() string { return string(*o) }

// Type implements pflag.Value.
func (o *OutputFormat) Type() string { return "FORMAT" }

// CompleteOutput completes --output.
func CompleteOutput(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return []string{string(OutputText), string(OutputJSON), string(OutputYAML)}, cobra.ShellCompDirectiveNoFileComp
}

// Show calls text for --output text. Otherwise it encodes value.
func (env *Env) Show(value any, text func() error) error {
	if env.Output == OutputText {
		return text()
	}
	return env.Encode(value)
}

// ShowLine is Show for a text form of one line.
func (env *Env) ShowLine(value any, words ...any) error {
	return env.Show(value, func() error {
		_, err := fmt.Fprintln(env.Stdout, words...)
		return err
	})
}

// ShowTable prints items as a table, or one document each. row returns an item's cells, separated by tabs.
func ShowTable[T any](env *Env, header string, items []T, row func(T) string) error {
	table := NewTable(env.Stdout) // Flush reports write errors.
	if env.Output == OutputText {
		fmt.Fprintln(table, header)
	}
	for _, item := range items {
		if env.Output == OutputText {
			fmt.Fprintln(table, row(item))
		} else if err := env.Encode(item); err != nil {
			return err
		}
	}
	return table.Flush()
}

// Encode prints value as one JSON line or one YAML document, without the values that
// Hides names. It may be called repeatedly.
func (env *Env) Encode(value any) error {
	line, err := json.Marshal(value)
	if err == nil {
		line, err = env.maskJSON(line)
	}
	if err != nil {
		return err
	}
	if env.Output == OutputJSON {
		_, err = env.Stdout.Write(append(line, '\n'))
		return err
	}
	document, err := exchange.JSONToYAML(line)
	if err != nil {
		return err
	}
	env.documents++
	if env.documents > 1 {
		document = append([]byte("---\n"), document...)
	}
	_, err = env.Stdout.Write(document)
	return err
}

// writeResult is the JSON form of a write's result.
type writeResult struct {
	Revision uint64 `json:"revision"`
}

// ShowRevision prints the revision that a write made.
func (env *Env) ShowRevision(revision uint64) error {
	return env.ShowWrite(writeResult{revision}, revision)
}

// ShowWrite prints a write's result. Its text form is the revision: a bare number for scripts, and "revision 7"
// on a terminal.
func (env *Env) ShowWrite(result any, revision uint64) error {
	if IsTerminal(env.Stdout) {
		return env.ShowLine(result, "revision", revision)
	}
	return env.ShowLine(result, revision)
}

// PrintLines prints lines on standard output, with their control characters escaped.
func (env *Env) PrintLines(lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(env.Stdout, escapeLine(line)); err != nil {
			return err
		}
	}
	return nil
}

// NewTable returns a writer that aligns columns separated by tabs.
func NewTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 8, 3, ' ', 0) }

// FormatTime formats a time in UTC, or "-" for the zero time.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05Z")
}

// IsTerminal reports whether a standard stream is a terminal.
func IsTerminal(stream any) bool {
	switch stream := stream.(type) {
	case *os.File:
		return term.IsTerminal(int(stream.Fd()))
	case interface{ IsTerminal() bool }:
		return stream.IsTerminal()
	}
	return false
}

// FormatCount formats a count such as "3 deleted" or "3 would be deleted".
func FormatCount(count int, verb string, dryRun bool) string {
	if dryRun {
		verb = "would be " + verb
	}
	return fmt.Sprintf("%d %s", count, verb)
}
