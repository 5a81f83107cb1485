package command

import (
	"strings"
	"testing"
)

func TestEscapingWriterJoinsSplitCharacters(t *testing.T) {
	const text, want = "é\t日本😀\r\x1b[2K\u009b\u202e\x7f\xff\"\n\xe6", "é\t日本😀" +
		`\r\x1b[2K\u009b\u202e\x7f\xff"` + "\n" + `\xe6`
	for cut := range len(text) {
		var out strings.Builder
		w := &escapingWriter{to: &out}
		for _, part := range []string{text[:cut], text[cut:]} {
			if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if w.flush(); out.String() != want {
			t.Errorf("cut at %d: got %q, want %q", cut, out.String(), want)
		}
	}
}
