package rollouts

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document/effective"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
)

// This file prints the changes of a preview: all of them for --dry-run, and otherwise about one screen.

const (
	// maxPreviewFields is how many changed fields "rollout start" prints without --dry-run.
	maxPreviewFields = 20
	// fieldBytes is the length of text that counts as one more field, so that long values fit that limit too.
	fieldBytes = 200
)

// showAll prints every change on standard output.
func (p *preview) showAll(changes []fileChange) error {
	if len(changes) == 0 {
		// After a warning of showLayers, "nothing changes" could be false.
		if !p.hasUnreadableKeys() && !p.candidate.refused {
			p.env.Notef("no merged field changes %s", p.describeFromTo())
		}
		return nil
	}
	fmt.Fprintf(p.env.Stderr, "Changes %s:\n", p.describeFromTo())
	for _, change := range changes {
		if err := p.env.Show(change, func() error { return change.print(p.env, p.env.Stdout) }); err != nil {
			return err
		}
	}
	return nil
}

// showFirst prints about maxPreviewFields fields on standard error, and counts the rest. The most urgent files come
// first, so that they aren't cut off.
func (p *preview) showFirst(changes []fileChange) error {
	if len(changes) == 0 {
		return nil
	}
	fmt.Fprintf(p.env.Stderr, "Changes %s:\n", p.describeFromTo())
	slices.SortStableFunc(changes, func(a, b fileChange) int { return b.urgency() - a.urgency() })
	fieldsLeft, omitted := maxPreviewFields, 0
	for _, change := range changes {
		if fieldsLeft <= 0 {
			omitted += max(len(change.Fields), 1) // A file without fields counts as one.
			continue
		}
		var used, dropped int
		isTextDiff := change.Before != nil || change.After != nil || len(change.Sources) > 0
		if isTextDiff {
			used, dropped = change.shortenTextDiff(p.env, fieldsLeft)
		} else {
			used, dropped = change.shortenFields(fieldsLeft)
		}
		fieldsLeft -= max(used, 1)
		omitted += dropped
		if err := change.print(p.env, p.env.Stderr); err != nil {
			return err
		}
	}
	if omitted > 0 {
		fmt.Fprintf(p.env.Stderr, "... and %d more; --dry-run prints all\n", omitted)
	}
	return nil
}

// urgency ranks a change for showFirst. A higher number comes first.
func (c *fileChange) urgency() int {
	wasTakenBack := func(mark effective.Mark) bool { return mark.Release != "" }
	switch {
	case c.MergeError != "":
		return 3
	case slices.ContainsFunc(c.ChannelWarnings, wasTakenBack):
		return 2
	case len(c.ChannelWarnings) > 0:
		return 1
	}
	return 0
}

// shortenTextDiff drops a file's diff of lines if it is longer than limit fields. Only the file's name then remains.
// It returns how much of the limit the file uses. dropped is 1 if it dropped the diff, and otherwise 0.
func (c *fileChange) shortenTextDiff(env *command.Env, limit int) (used, dropped int) {
	var text bytes.Buffer
	_ = c.print(env, &text) // This only measures. The real print reports the error.
	lines := bytes.Count(text.Bytes(), []byte("\n"))
	used = max(lines/2, text.Len()/fieldBytes) // A changed field takes two lines, for its old and new value.
	if used <= limit {
		return used, 0
	}
	c.Before, c.After, c.Sources = nil, nil, nil
	return 1, 1
}

// shortenFields keeps the changed fields that fit into limit, where a long value counts as several. It returns how much
// of the limit they use, and the number of dropped fields. It also shortens the lists of fields in the warnings.
func (c *fileChange) shortenFields(limit int) (used, dropped int) {
	var kept []filepatch.FieldDifference
	for _, field := range c.Fields {
		size := 1 + (len(field.Before)+len(field.After))/fieldBytes
		if used+size <= limit {
			kept = append(kept, field)
			used += size
		}
	}
	dropped = len(c.Fields) - len(kept)
	c.Fields = kept
	for i := range c.ChannelWarnings {
		c.ChannelWarnings[i].Fields = firstFields(c.ChannelWarnings[i].Fields)
	}
	if c.Override != nil {
		c.Override.Fields = firstFields(c.Override.Fields)
	}
	return used, dropped
}

// firstFields replaces the fields beyond maxPreviewFields with an ellipsis.
func firstFields(fields []string) []string {
	if len(fields) <= maxPreviewFields {
		return fields
	}
	return append(fields[:maxPreviewFields], "...")
}

// print prints the file's diff, and then each warning on a line that starts with "!".
func (c *fileChange) print(env *command.Env, stream io.Writer) error {
	out := command.NewDiffPrinter(env, stream)
	if err := out.PrintMerged(&c.MergedDifference); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	var lines strings.Builder
	if c.Override != nil {
		lines.WriteString("! " + command.Visible(c.Override.String()) + "\n")
	}
	for _, warning := range c.ChannelWarnings {
		lines.WriteString("! " + command.Visible(warning.String()) + "\n")
	}
	_, err := io.WriteString(stream, lines.String())
	return err
}
