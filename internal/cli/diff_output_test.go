package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestADiffShowsEveryDifference(t *testing.T) {
	g := newAPIFixture(t)
	long := func(pool int) string {
		return fmt.Sprintf(`{%s"pool":%d,"z":1}`, strings.Repeat(`"padding":"abcdefghijklmnop",`, 20), pool)
	}
	for i, c := range [][3]string{
		{"a=caf\xe9\nb=17\n", "a=caf\xe9\nb=99\n", "  a=caf\\xe9\n- b=17\n+ b=99"},
		{"\xff\xfea\x00=\x001\x00", "\xff\xfea\x00=\x002\x00", "- a=1\n+ a=2"},
		{"a=1", "\xff\xfea\x00=\x001\x00", "encoding: UTF-16LE, was UTF-8"},
		{"\xff\x00\x01", "\xff\x00\x02", "first difference is at byte 2"},
		{"a=1\n", "\ufeffa=1\n", `+ \ufeffa=1`},
		{"host=db\n", "host=d\u200bb\n", `+ host=d\u200bb`},
		{"a: 1\n", "a:\u00a01\n", `+ a:\u00a01`},
		{"a=1\n", "a=1 \n", `~ 'a=1\n' is now 'a=1 \n'`},
		{"  a\n", "\ta\n", `is now '\t'`},
		{"a=1\n", "a=1\r\n", `+ a=1\r`},
		{"a=1\n", "a=2", "final newline: removed"},
		{"caf\u00e9\n", "cafe\u0301\n", `~ 'caf\u00e9\n' is now 'cafe\u0301\n'`},
		{"pay\n", "p\u0430y\n", `is now 'p\u0430y\n'`},
		{long(32), long(2), `~ '"pool":32,' is now '"pool":2,'`},
	} {
		from := strings.TrimSpace(g.want(fmt.Sprintf("put pay k%d -", i), c[0], 0, "").out)
		g.want(fmt.Sprintf("put pay k%d -", i), c[1], 0, "")
		g.want("diff pay --from "+from, "", 0, c[2])
	}
}

func TestDiffShowsHunksAndColoursOnlyOnATerminal(t *testing.T) {
	g := newAPIFixture(t)
	var text string
	for n := 1; n <= 40; n++ {
		text += fmt.Sprintf("l%d\n", n)
	}
	g.want("put pay end -", "x", 0, "")
	diff := "diff pay --from " + strings.TrimSpace(g.want("put pay k -", text, 0, "").out)
	g.want("put pay k -", strings.NewReplacer("l1\n", "first\n", "l39\n", "\x1b[0m\n").Replace(text), 0, "")
	g.want("put pay end -", "x\n", 0, "")
	const want = "modified end\n  final newline: added\nmodified k\n- l1\n+ first\n  l2\n  l3\n  l4\n" +
		"  (line 36)\n  l36\n  l37\n  l38\n- l39\n+ \\x1b[0m\n  l40\n"
	if got := g.want(diff, "", 0, "").out; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, line := range []string{diff, strings.Replace(diff, "diff pay --from", "rollback pay --to", 1)} {
		if screen := g.onTerminal(line, ""); !strings.Contains(screen, "\x1b[31m- l") &&
			!strings.Contains(screen, "\x1b[32m+ l1\x1b[0m\n") {
			t.Errorf("%s has no colour: %q", line, screen)
		}
	}
	for name, value := range map[string]string{"NO_COLOR": "1", "TERM": "dumb"} {
		g.env[name] = value
		if screen := g.onTerminal(diff, ""); screen != want {
			t.Errorf("with %s: %q", name, screen)
		}
		delete(g.env, name)
	}
}
