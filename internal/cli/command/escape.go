package command

import (
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// escape replaces control characters, bidirectional controls and invalid UTF-8 with Go escapes such as \x1b,
// because they could move a terminal's cursor or reorder its text. It leaves the characters in keep unchanged.
func escape(text, keep string) string {
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		isInvalid := r == utf8.RuneError && size == 1
		movesText := r >= utf8.RuneSelf && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
		unsafe := unicode.IsControl(r) || isInvalid || movesText
		if unsafe && !strings.ContainsRune(keep, r) {
			out.WriteString(strings.Trim(strconv.Quote(text[:size]), `"`))
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// escapeLine is escape for text that must stay on one line.
func escapeLine(text string) string { return escape(text, "\t") }

// escapingWriter applies escape to everything but newlines and tabs. It is safe for concurrent use.
type escapingWriter struct {
	to io.Writer
	// credentials, unless nil, hides the credentials within each write.
	credentials *strings.Replacer
	mu          sync.Mutex
	// partial is the start of a character that the next write completes.
	partial string
}

// Write implements io.Writer.
func (w *escapingWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := w.partial + string(p)
	if w.credentials != nil {
		text = w.credentials.Replace(text)
	}
	end := len(text)
	// Hold back an incomplete character at the end. It would be escaped as invalid UTF-8.
	for at := max(0, end-utf8.UTFMax+1); at < end; at++ {
		if !utf8.FullRuneInString(text[at:]) {
			end = at
		}
	}
	w.partial = text[end:]
	if _, err := io.WriteString(w.to, escape(text[:end], "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}

// flush writes a character that was never completed.
func (w *escapingWriter) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.partial != "" {
		_, _ = io.WriteString(w.to, escapeLine(w.partial)) // the command has ended
		w.partial = ""
	}
}

// IsTerminal reports whether the underlying stream is a terminal.
func (w *escapingWriter) IsTerminal() bool { return IsTerminal(w.to) }

// EscapeStreams escapes control characters on standard error, and on standard output if it is a terminal. Piped
// output keeps its bytes. Standard error also passes through credentials. The caller must call flush at the end.
//
// The output streams escape text, so a new command can't forget to. Diffs escape each line themselves, because they
// add colour and are often piped to a pager.
func (p *Program) EscapeStreams(credentials *strings.Replacer) (flush func()) {
	p.RawOut, p.RawErr = p.Stdout, p.Stderr
	stdout, stderr := &escapingWriter{to: p.Stdout}, &escapingWriter{to: p.Stderr, credentials: credentials}
	p.Stderr = stderr
	if IsTerminal(p.Stdout) {
		p.Stdout = stdout
	}
	return func() { stdout.flush(); stderr.flush() }
}
