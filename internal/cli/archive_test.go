package cli

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
)

// archiveFixture returns a store in which only the archive has the writes of pay's db/pool and
// secrets/db. revisions holds the revision of each written value.
func archiveFixture(t *testing.T) (g *apiFixture, revisions map[string]string) {
	g = newAPIFixture(t)
	g.want("settings set --history-size 1MiB", "", 0, "")
	revisions = map[string]string{}
	for _, write := range []string{"db/pool 8", "secrets/db hunter2", "db/pool 1", "secrets/db rotated"} {
		key, value, _ := strings.Cut(write, " ")
		result := g.want("put pay "+key+" --type text/plain --reason ticket-12 --value "+value, "", 0, "")
		revisions[value] = strings.TrimSpace(result.out)
	}
	g.save("large", strings.Repeat("x", 300_000))
	for range 6 {
		g.want("put pay busy large --type text/plain", "", 0, "")
	}
	g.want("list pay --at "+revisions["rotated"], "", 1, "is pruned")
	return g, revisions
}

func TestArchivedChangeIsFoundAndUndone(t *testing.T) {
	g, revisions := archiveFixture(t)
	for _, refused := range []string{"rollback pay --prefix db/ --yes --to ", "diff pay --from "} {
		advice := g.want(refused+revisions["8"], "", 1, "The oldest readable revision is").err
		for _, want := range []string{"history pay KEY", "get pay KEY --at REVISION", "revert pay REVISION"} {
			if !strings.Contains(advice, want) {
				t.Errorf("%s advises %q, want %q in it", refused, advice, want)
			}
		}
	}
	g.want("history pay db/pool", "", 0, "ticket-12")
	g.want("get pay db/pool --at "+revisions["8"], "", 0, "8")
	g.want("get pay db/pool --at "+revisions["hunter2"], "", 1, "history pay db/pool")
	g.want("revert pay --dry-run "+revisions["1"], "", 0, "+ 8")
	g.want("revert pay --yes "+revisions["1"], "", 0, "")
	if got := g.want("get pay db/pool", "", 0, "").out; got != "8" {
		t.Errorf("the value after the revert = %q, want 8", got)
	}
}

func TestArchivedValueNeedsReadPermission(t *testing.T) {
	g, revisions := archiveFixture(t)
	rules := `{"mode": "enforced", "rules": [{"who": ["token:app"], "may": ["read", "write"], "keys": ["db/"]}]}`
	g.want("access set pay - --admin", rules, 0, "")
	g.env["CONCLAVE_CLIENT_TOKEN_FILE"] = "app"
	for _, line := range []string{
		"history pay secrets/db -o json",
		"get pay secrets/db --at " + revisions["hunter2"],
		"revert pay --dry-run " + revisions["rotated"],
		"revert pay --yes " + revisions["rotated"],
		// The node skips the check for a pruned revision if the request may be a retry.
		"revert pay --yes --idempotency-key again " + revisions["rotated"],
	} {
		if got := g.want(line, "", exitDenied, ""); strings.Contains(got.out+got.err, "hunter2") {
			t.Errorf("%s prints the archived value", line)
		}
	}
	g.want("revert pay --yes "+revisions["1"], "", 0, "")
}

func TestArchivedValueStaysSensitive(t *testing.T) {
	g, revisions := archiveFixture(t)
	g.want("access sensitive add pay secrets/", "", 0, "")
	g.want("get pay secrets/db --at "+revisions["hunter2"], "", exitDenied, "is sensitive")
	for _, line := range []string{"history pay secrets/db -o json", "revert pay --dry-run " + revisions["rotated"]} {
		if got := g.want(line+" --admin", "", 0, "hidden"); strings.Contains(got.out+got.err, "hunter2") {
			t.Errorf("%s prints the archived value", line)
		}
	}
}

func TestPurgeRemovesArchivedValue(t *testing.T) {
	g, revisions := archiveFixture(t)
	g.want("history pay secrets/db -o json", "", 0, "hunter2")
	g.want("purge pay --admin --key secrets/db --yes", "", 0, "rewritten")
	g.want("get pay secrets/db --at "+revisions["hunter2"], "", 1, "is pruned")
	g.want("revert pay --dry-run "+revisions["rotated"], "", 1, "is pruned")
	if got := g.want("history pay secrets/db -o json", "", 0, "rotated").out; strings.Contains(got, "hunter2") {
		t.Errorf("history after the purge = %s, want only the current value", got)
	}
}

func TestUsageShowsReleasesAndArchive(t *testing.T) {
	g, _ := archiveFixture(t)
	g.want("release create pay v1", "", 0, "")
	g.want("release create pay v2", "", 0, "")
	// The two releases share the value of 300,000 bytes.
	parts := regexp.MustCompile(`(?m)^releases +30\d{4}\narchive +[1-9]\d+$`)
	for _, line := range []string{"usage", "usage pay"} {
		if got := g.want(line, "", 0, "").out; !parts.MatchString(got) {
			t.Errorf("%s prints %q, want a match of %s", line, got, parts)
		}
	}
	g.want("usage other -o json", "", 0, `"parts":{"releaseBytes":0,"archiveBytes":0}`)
}

func TestSettingsSetHistoryVersions(t *testing.T) {
	g := newAPIFixture(t)
	g.want("settings set --history-age 1h", "", 0, "history-versions is 0")
	g.want("settings set --history-versions 11", "", exitUsage, "expected 0 to 10")
	g.want("settings set pay --history-versions 1", "", exitUsage, "a namespace has only --quota")
	for _, step := range []struct{ line, says, versions string }{
		{"settings set --history-versions 5", "", "5"},
		{"settings set --history-age 1h", "also keeps its last 5 writes", "5"},
		{"settings set --history-versions 0", "", "0"},
		{"settings reset", "", "3"},
		{"settings set --history-age 720h", "also keeps its last 3 writes", "3"},
		{"settings set --history-revisions 50", "also keeps its last 3 writes", "3"},
		{"settings set --history-age 1h", "history-versions is 0", "0"},
	} {
		g.want(step.line, "", 0, step.says)
		g.want("settings get", "", 0, "history-versions     "+step.versions+"\n")
	}
}

func TestGetFindsAnArchivedVersionByItsTime(t *testing.T) {
	g, _ := archiveFixture(t)
	// The fixture's clock advances a second with each write.
	var second struct{ Time time.Time }
	g.check(json.Unmarshal([]byte(g.want("history pay db/pool --count 1 -o json", "", 0, "").out), &second))
	at := func(offset time.Duration) string { return " --at " + second.Time.Add(offset).Format(time.RFC3339) }
	values := map[time.Duration]string{-2 * time.Second: "8", -time.Second: "8", 0: "1", time.Second: "1"}
	for offset, want := range values {
		if got := g.want("get pay db/pool"+at(offset), "", 0, "").out; got != want {
			t.Errorf("get %v after the second write = %q, want %q", offset, got, want)
		}
	}
	g.want("get pay db/pool"+at(-3*time.Second), "", 1, "doesn't reach")
	g.want("get pay absent"+at(0), "", 1, "doesn't reach")
	g.want("list pay"+at(0), "", 1, "doesn't reach")
}

func TestGetKeepsThePrunedErrorIfTheSearchTimesOut(t *testing.T) {
	g, _ := archiveFixture(t)
	var second struct{ Time time.Time }
	g.check(json.Unmarshal([]byte(g.want("history pay db/pool --count 1 -o json", "", 0, "").out), &second))
	g.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if strings.HasPrefix(r.URL.Path, "/v1/history/") {
			<-r.Context().Done()
			return
		}
		node.ServeHTTP(w, r)
	})
	got := g.want("get pay db/pool --timeout 1s --at "+second.Time.Format(time.RFC3339), "", 1, "doesn't reach").err
	if !strings.Contains(got, "raise --timeout") {
		t.Errorf("get prints %q, want the advice to raise --timeout", got)
	}
}
