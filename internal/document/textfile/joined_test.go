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
		"properties": {"a=1", "url=jdbc:x?a=b&c=d", "dn=cn,ou=x", "# empty on purpose", "dn=cn=admin,dc=org",
			"opts=-Dfile.encoding=UTF-8"},
		"dotenv": {"RUST_LOG=app=debug", "BASE=dc=example,dc=org", "BASE=DC=example,DC=org", "OPTS=-DA=b -DC=d",
			"KEY=YQ==", "OPTS=-Da=b -Dc=d", `A="b=c"`, "prod", "DB=jdbc:mysql://db/shop?useSSL=false",
			"API=https://x/y?a=1&clientID=7"},
		"toml": {"db = {a = 1, b = 2}"},
		"json": {`{"a": 1, "b": "//"}`},
		"":     {"a=1 b=2"},
	} {
		for _, line := range lines {
			if LooksJoined("a.conf", format, "text/plain", []byte(line)) {
				t.Errorf("LooksJoined(%s %q) = true, want false", format, line)
			}
		}
	}
}

func TestLooksJoinedAcceptsSingleLinesFromCurl(t *testing.T) {
	for line, format := range map[string]string{
		"RUST_LOG=app=debug": "dotenv", "DSN=host=db port=5432": "dotenv", "url=jdbc:x?a=b&c=d": "properties",
	} {
		if LooksJoined("a", format, FormType, []byte(line)) {
			t.Errorf("LooksJoined(%s %q) = true, want false", format, line)
		}
	}
}

func TestLooksJoinedInAnyFormat(t *testing.T) {
	for _, file := range []string{
		"A=1\nB=2\n", "HOST=db\nPORT=1\n", "pool=8\nhost=db\n", "db.host=a\ndb.port=1\n", "a = b\nc = d\n", "a: 1\nb: 2\n",
		"db:\n  host: a\n", "# prod\nhost: db\n", "- a\n- b\n", "---\na: 1\n", "url=http://db/x\nuser=a\n",
	} {
		if joined := strings.ReplaceAll(file, "\n", ""); !LooksJoinedInAnyFormat([]byte(joined)) {
			t.Errorf("LooksJoinedInAnyFormat(%q) = false, want true", joined)
		}
	}
	for _, line := range []string{
		"host=db port=5432", "Server=db;Database=app;User Id=web", "cn=admin,dc=example,dc=org", "env=prod|tier=web",
		"https://db/x?a=1&b=2", "-Xmx1g -Da=b -Dc=d", "Name=a;Key=YWJj/ZA==;Suffix=net", "filter=env=prod", "YQ==",
		"a = 1 AND b = 2", "Note: we close at noon: sorry", "#general: alerts", "max-age=60, stale-if-error=600",
		"https://x/y?sig=ab12=cd", "a.io/name=web,a.io/part-of=shop", "s3://b/year=2024/month=01", "error: timeout: retry",
		"A=1 B=2", "level=info,app::db=debug", "--log=debug --port=80",
	} {
		if LooksJoinedInAnyFormat([]byte(line)) {
			t.Errorf("LooksJoinedInAnyFormat(%q) = true, want false", line)
		}
	}
}
