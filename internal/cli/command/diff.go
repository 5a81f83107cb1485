package command

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"runtime"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/conclave-dev/conclave/pkg/client"
)

// These are the ANSI SGR parameters that style the lines of a diff.
const (
	plain = ""
	bold  = "1"
	red   = "31"
	green = "32"
	cyan  = "36"
)

// DiffPrinter prints differences for people, with colour on a terminal.
type DiffPrinter struct {
	env    *Env
	out    *bufio.Writer
	colour bool
}

// NewDiffPrinter returns a printer to env.Stdout or env.Stderr. The caller must call Flush.
func NewDiffPrinter(env *Env, stream io.Writer) *DiffPrinter {
	if escaping, ok := stream.(*escapingWriter); ok {
		stream = escaping.to // DiffPrinter.line escapes the text itself, so that the colour codes survive.
	}
	supported := env.Getenv("TERM") != "dumb" && (runtime.GOOS != "windows" || env.Getenv("WT_SESSION") != "")
	colour := IsTerminal(stream) && supported && env.Getenv("NO_COLOR") == ""
	return &DiffPrinter{env: env, out: bufio.NewWriter(stream), colour: colour}
}

// Flush writes the buffered output, and returns the first write error.
func (p *DiffPrinter) Flush() error { return p.out.Flush() }

// Print prints one key's difference.
func (p *DiffPrinter) Print(d *client.Difference) error {
	before, after := d.Before, d.After
	isModified := before != nil && after != nil
	word := "modified"
	switch {
	case before == nil:
		word, before = "created", &client.Entry{}
	case after == nil:
		word, after = "deleted", &client.Entry{}
	}
	p.line(bold, "%s %s", word, d.Key)
	if d.Reason != "" {
		p.line(plain, "  reason: %s", d.Reason)
	}
	if isModified && before.Type != after.Type {
		p.line(plain, "  type: %s, was %s", after.Type, before.Type)
	}
	if p.env.Hides(d.Key) {
		p.line(plain, "  %s; --reveal shows it", hiddenChange(d))
		return nil
	}
	oldText, oldEncoding, oldIsText := asText(before)
	newText, newEncoding, newIsText := asText(after)
	if isModified && newEncoding != oldEncoding {
		p.line(plain, "  encoding: %s, was %s", newEncoding, oldEncoding)
	}
	isBinary := !oldIsText || !newIsText
	onlyEncodingChanged := oldText == newText && !bytes.Equal(before.Value, after.Value)
	if isBinary || onlyEncodingChanged {
		p.printBytes(before.Value, after.Value)
		return nil
	}
	return p.printText(oldText, newText)
}

func hiddenChange(d *client.Difference) string {
	if d.Before != nil && d.After != nil && !bytes.Equal(d.Before.Value, d.After.Value) {
		return "hidden, changed"
	}
	return "hidden"
}

// printText prints the changed lines with three lines of context. A hunk that doesn't
// start at line 1 gets its old line number.
func (p *DiffPrinter) printText(before, after string) error {
	oldText, newText := withFinalNewline(before), withFinalNewline(after)
	hadNewline, hasNewline := oldText == before, newText == after
	if before != "" && after != "" && hadNewline != hasNewline {
		change := "removed"
		if hasNewline {
			change = "added"
		}
		p.line(plain, "  final newline: %s", change)
	}
	diff, err := udiff.ToUnifiedDiff("", "", oldText, udiff.Lines(oldText, newText), udiff.DefaultContextLines)
	if err != nil {
		return err
	}
	for _, hunk := range diff.Hunks {
		p.printHunk(hunk)
	}
	return nil
}

// printHunk prints a hunk's lines. After each run of changed lines, it points out changes that are hard to see.
func (p *DiffPrinter) printHunk(hunk *udiff.Hunk) {
	if hunk.FromLine > 1 {
		p.line(cyan, "  (line %d)", hunk.FromLine)
	}
	var removed, added strings.Builder
	for _, line := range hunk.Lines {
		text := strings.TrimSuffix(line.Content, "\n")
		switch line.Kind {
		case udiff.Delete:
			p.line(red, "- %s", text)
			removed.WriteString(line.Content)
		case udiff.Insert:
			p.line(green, "+ %s", text)
			added.WriteString(line.Content)
		case udiff.Equal:
			p.printDetails(removed.String(), added.String())
			removed, added = strings.Builder{}, strings.Builder{}
			p.line(plain, "  %s", text)
		}
	}
	p.printDetails(removed.String(), added.String())
}

func withFinalNewline(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}

// line prints one escaped line. Flush reports a write error.
func (p *DiffPrinter) line(style, format string, args ...any) {
	text := Visible(fmt.Sprintf(format, args...))
	if p.colour && style != plain {
		text = "\x1b[" + style + "m" + text + "\x1b[0m"
	}
	fmt.Fprintln(p.out, text)
}
