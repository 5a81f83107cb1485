package textfile

import (
	"strings"
	"testing"
)

func TestLooksJoinedFindsFilesFromCurl(t *testing.T) {
	for format, files := range map[string][]string{
		"yaml": {"# prod\nhost: db\n", "a: 1 # why\nb: 2\n", "a: \"x\"\nb: [1]\n", "---\na: 1\n", "- a\n- b\n",
			"hosts:\n  - a\n", "\ufeff# it's prod\na: 'x'\n"},
		"properties": {"a=1\nb=2\n", "! prod\na = 1\n", "a: 1\nb: 2\n", "url=x?a=1\nb=2\n"},
		"dotenv":     {"A=1\nB=2\n", "A=\"x\"\nB=\"y\"\n", "A=\nB=2\n"},
		"toml":       {"# prod\n[db]\nhost = \"x\"\n"},
		"json":       {"// prod\n{\"a\": 1}\n"},
		"":           {"# prod\nlisten 80;\n"},
	} {
		for _, file := range files {
			joined := strings.ReplaceAll(file, "\n", "")
			if !LooksJoined("a.conf", format, FormType, []byte(joined)) {
				t.Errorf("LooksJoined(%s %q) = false, want true", format, joined)
			}
			if LooksJoined("a.conf", format, FormType, []byte(file)) {
				t.Errorf("LooksJoined(%s %q) = true, want false", format, file)
			}
		}
	}
}

func TestLooksJoinedAcceptsSingleLines(t *testing.T) {
	for format, lines := range map[string][]string{
		"yaml": {"", "# empty on purpose", "a: 1 # why", "db: {a: 1, b: 2}", "{a: 1, b: 2}", `a: "b: c"`, "a: 'it''s: c'",
			"url: http://db:80/#top", "- a: 1", "title: a - b", "---", "--- {a: 1}", "a: &x {b: 1}", "a: !tag 'b: c'"},
		"properties": {"a=1", "url=jdbc:x?a=b&c=d", "dn=cn,ou=x", "# empty on purpose"},
		"dotenv":     {"KEY=YQ==", "OPTS=-Da=b -Dc=d", `A="b=c"`, "prod"},
		"toml":       {"db = {a = 1, b = 2}"},
		"json":       {`{"a": 1, "b": "//"}`},
		"":           {"a=1 b=2"},
	} {
		for _, line := range lines {
			if LooksJoined("a.conf", format, "text/plain", []byte(line)) {
				t.Errorf("LooksJoined(%s %q) = true, want false", format, line)
			}
		}
	}
}
