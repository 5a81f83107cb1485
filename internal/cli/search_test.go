package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// wantRows checks the rows of a table below its header, with single spaces between the cells.
func wantRows(t *testing.T, got runResult, want ...string) {
	t.Helper()
	var rows []string
	for row := range strings.Lines(got.out) {
		rows = append(rows, strings.Join(strings.Fields(row), " "))
	}
	if len(rows) == 0 || strings.Join(rows[1:], "\n") != strings.Join(want, "\n") {
		t.Errorf("the rows are %q, want a header and %q", rows, want)
	}
}

func TestSearchFindsNamesAndValuesInAllNamespaces(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop cart/app.yaml -", "name: cart\r\nkafka:\r\n  brokers:\tKafka-1:9092\r\n", 0, "")
	g.want("put shop cart/other --value nothing", "", 0, "")
	g.want("put pay kafka-1/acks --value all", "", 0, "")
	g.want("put pay logo -", "\xffkafka-1", 0, "")
	// The folded İ has fewer bytes than the original.
	g.want("put pay long -", strings.Repeat("İ", 200)+"kafka-1"+strings.Repeat("z", 200), 0, "")

	got := g.want("search KAFKA-1", "", 0, "NAMESPACE")
	wantRows(t, got,
		"pay kafka-1/acks -",
		"pay logo 1: \ufffdkafka-1",
		"pay long 1: ..."+strings.Repeat("İ", 30)+"kafka-1"+strings.Repeat("z", 63)+"...",
		"shop cart/app.yaml 3: brokers: Kafka-1:9092")
	if got.err != "" {
		t.Errorf("a complete search prints %q, want no warning", got.err)
	}
	g.want("search :9092 -o json", "", 0,
		`{"namespace":"shop","key":"cart/app.yaml","line":3,"excerpt":"brokers: Kafka-1:9092"}`)
	if got := g.want("search kafka-2", "", exitNotFound, "namespaces searched: 2"); got.out != "" {
		t.Errorf("a search without matches prints %q, want nothing", got.out)
	}
}

func TestSearchReadsFilesAsTheirReadersDo(t *testing.T) {
	g := newAPIFixture(t)
	for key, value := range map[string]string{
		"a.yaml":       "db:\n  url: \"http://k\\xF6ln\"\n",
		"b.json":       `{"db": {"url": "http:\/\/k\u00f6ln"}}`,
		"c.toml":       "[db]\nurl = 'http://ko\u0308ln'\n",
		"d.properties": "db.url=http\\://k\xf6\\\n  ln\n",
		"e.env": "\xff\xfed\x00b\x00.\x00u\x00r\x00l\x00=\x00" +
			"h\x00t\x00t\x00p\x00:\x00/\x00/\x00k\x00\xf6\x00l\x00n\x00",
	} {
		g.want("put pay "+key+" -", value, 0, "")
	}
	const found = ": db.url=http://köln"
	wantRows(t, g.want("search db.url=http://KÖLN", "", 0, ""), "pay a.yaml 2"+found, "pay b.json 1"+found,
		"pay c.toml 2"+found, "pay d.properties 1"+found, "pay e.env 1"+found)
	g.want("put pay log/level --value info", "", 0, "")
	wantRows(t, g.want("search log.level", "", 0, ""), "pay log/level -")
}

func TestSearchNamesWhatItCannotRead(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay logo -", "\xff", 0, "")
	g.want("put pay a.yaml - --force", "a: [", 0, "")
	g.want("put pay b.yaml -", "sops:\n  mac: ENC[AES256_GCM,data:BB]\n", 0, "")
	g.want("put pay spring.env --value prod", "", 0, "")
	for _, want := range []string{`encoding: "pay/logo"`, `names: "pay/a.yaml"`, `encrypted: "pay/b.yaml"`} {
		g.want("search kafka", "", exitNotFound, want+"\n")
	}
}

func TestSearchFindsWhatAChannelStillServes(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay base/db --value old.internal", "", 0, "")
	g.want("put pay prod/pool --value 1", "", 0, "")
	g.want("channel set pay a --layer base/ --layer prod/", "", 0, "")
	g.want("channel set pay b --prefix base/", "", 0, "")
	g.want("rollout start pay a --now", "", 0, "")
	g.want("rollout start pay b --now", "", 0, "")
	wantRows(t, g.want("search old.internal", "", 0, ""), "pay base/db 1: old.internal")
	g.want("put pay base/db --value new.internal", "", 0, "")
	g.want("access set pay - --force", `{"rules": [{"who": ["token:app"], "may": ["read"], "keys": ["base/"]}],
		"mode": "enforced"}`, 0, "")
	// The app may not read all layers of the channel a, so the node doesn't list that channel for it.
	for caller, channels := range map[string][]string{"--admin": {"a", "b"}, "--client-token-file app": {"b"}} {
		got := g.want("search old.internal "+caller, "", 0, "").out
		for _, channel := range channels {
			if !strings.Contains(got, "base/db (channel "+channel+", ") || strings.Count(got, "1: old") != len(channels) {
				t.Errorf("search %s prints %q, want a row for each of the channels %q", caller, got, channels)
			}
		}
	}
}

func TestSearchShowsNoSensitiveValueOfARelease(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay secrets/db --value hunter2", "", 0, "")
	g.want("channel set pay a --prefix secrets/", "", 0, "")
	g.want("rollout start pay a", "", 0, "")
	g.want("delete pay secrets/db", "", 0, "")
	g.want("search hunter2", "", 0, "secrets/db (channel a, ")
	g.want("access sensitive add pay secrets/", "", 0, "")
	g.want("search hunter2 --admin", "", exitNotFound, `their values are sensitive: "pay/secrets/db"`)
}

func TestSearchRefusesBadArguments(t *testing.T) {
	g := newAPIFixture(t)
	g.want("search ''", "", exitUsage, "TEXT must be 1 to 512 bytes")
	g.want("search "+strings.Repeat("x", 513), "", exitUsage, "TEXT must be 1 to 512 bytes")
	g.want("search pay kafka", "", exitUsage, "conclave search TEXT")
	g.want("grep kafka", "", exitUsage, "conclave search TEXT")
}

func TestSearchShowsNothingSensitive(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay secrets/db --value db=hunter2", "", 0, "")
	g.want("put shop secrets/db --value db=public", "", 0, "")
	g.want("access sensitive add pay secrets/", "", 0, "")
	g.want("access set pay -", `{"sensitive": ["secrets/"],
		"rules": [{"who": ["token:app"], "may": ["read"], "keys": ["secrets/db"]}]}`, 0, "")

	// The admin lists the keys, and the app reads the single key of its rule.
	for _, caller := range []string{"--admin", "--client-token-file app"} {
		wantRows(t, g.want("search db "+caller, "", 0, ""), "pay secrets/db -", "shop secrets/db 1: db=public")
		g.want("search hunter2 "+caller, "", exitNotFound, `their values are sensitive: "pay/secrets/db"`)
		if got := g.want("search db -o json "+caller, "", 0, "db=public"); strings.Contains(got.out, "hunter2") {
			t.Errorf("search %s prints %q, want no sensitive value", caller, got.out)
		}
	}
	wantRows(t, g.want("search db", "", 0, "your rules name were searched: pay"), "shop secrets/db 1: db=public")
}

func TestSearchReadsOnlyWhatTheRulesAllow(t *testing.T) {
	g := newAPIFixture(t)
	for _, key := range []string{"a/1", "a/b/2", "c", "cc", "d/3", "e"} {
		g.want("put pay "+key+" --value kafka", "", 0, "")
	}
	g.want("put pay f --value other", "", 0, "")
	g.want("put closed a --value kafka", "", 0, "")
	g.want("access set closed - --force", `{"mode": "enforced"}`, 0, "")
	g.want("access set pay - --force", `{"mode": "enforced", "rules": [
		{"who": ["token:app"], "may": ["read"], "keys": ["a/b/", "c", "absent", "f"]},
		{"who": ["token:app"], "may": ["read"], "keys": ["a/", "a/1", "c", "cc"]},
		{"who": ["token:app"], "may": ["write"], "keys": ["d/"]}]}`, 0, "")

	got := g.want("search kafka --client-token-file app", "", 0, "your rules name were searched: pay\n")
	wantRows(t, got, "pay a/1 1: kafka", "pay a/b/2 1: kafka", "pay c 1: kafka", "pay cc 1: kafka")
	g.want("search kafka", "", exitNotFound, "namespaces searched: 0")
}

func TestSearchPagesAndStopsAtItsLimit(t *testing.T) {
	tier.Long(t)
	g := newAPIFixture(t)
	var lines strings.Builder
	for i := range searchKeysMax + 1 {
		fmt.Fprintf(&lines, "k%05d=v\n", i)
	}
	g.save("many.env", lines.String())
	g.want("import pay many.env", "", 0, "")
	// The first page has no match.
	wantRows(t, g.want("search k10000", "", 0, ""), "pay k10000 -")
	g.want("search k0", "", 0, "k09999")
	got := g.want("search k", "", exitFailure, "search for a longer text")
	if rows := strings.Count(got.out, "\n") - 1; rows != searchKeysMax {
		t.Errorf("the search prints %d rows, want %d", rows, searchKeysMax)
	}
}
