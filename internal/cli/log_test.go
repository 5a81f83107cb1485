package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestFollowDeliversABacklogInOrderAndNamesAGap(t *testing.T) {
	g := newServing(t)
	for i := range 2*logPageSize + 5 {
		g.want(fmt.Sprint("put pay n --value ", i), "", 0, "")
	}
	next, stop := g.start("log pay --follow --from 5 --state at -o json")
	for revision := 6; revision < 6+2*logPageSize+5; revision++ {
		if line := next(); !strings.HasPrefix(line, fmt.Sprintf(`{"revision":%d,`, revision)) {
			t.Fatalf("got %s, want revision %d", line, revision)
		}
	}
	g.eventually("the position is saved", func() bool { return strings.HasPrefix(g.load("at"), "110 ") })
	if status := stop(); status != 0 {
		t.Errorf("exit status = %d, want 0", status)
	}
	g.want("put pay n --value lost", "", 0, "")
	g.want("purge pay --yes --force --admin", "", 0, "")
	g.want("schema set pay typed/ - --reason stricter", "{}", 0, "")
	next, stop = g.start("log --follow --from 5 --state at -o json --kind schema,withdrawn")
	if gap, event := next(), next(); !strings.Contains(gap, `"gap"`) ||
		!strings.Contains(gap, "after revision 110") || !strings.Contains(event, "stricter") {
		t.Errorf("got %s and %s", gap, event)
	}
	stop()
	g.save("at", "nonsense")
	g.want("log --follow --state at", "", 1, "holds no revision")
	g.want("log --follow --kind nonsense", "", 1, "withdrawn")
	g.want("log --state at", "", exitUsage, "need --follow")
}

func TestFollowRetriesItsOutputs(t *testing.T) {
	tier.Program(t, "sh", "any Unix")
	g := newServing(t)
	var attempts atomic.Int32
	bodies := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if attempts.Add(1) == 1 {
			http.Redirect(w, r, "/elsewhere", http.StatusFound)
			return
		}
		bodies <- r.URL.Path + string(body)
	}))
	defer receiver.Close()
	g.save("url", receiver.URL+"/hook\n")
	g.want("put pay n --value plain --reason '$(touch hacked) @here'", "", 0, "6")
	next, stop := g.start(`log --follow --from 5 --webhook-file url --exec 'test -e tried || { touch tried; exit 1; }; echo $CONCLAVE_EVENT_KINDS >>events; cat >>events'`)
	next()
	next()
	if body := <-bodies; !strings.HasPrefix(body, `/hook{"text":"6 `) || !strings.Contains(body, "created n") ||
		strings.Contains(body, "plain") || strings.Contains(body, "@here") {
		t.Errorf("the webhook got %s", body)
	}
	if stop(); !strings.HasPrefix(g.load("events"), "keys\n{\"revision\":6,") ||
		strings.Count(g.load("events"), "\n") != 2 {
		t.Errorf("the command got %s", g.load("events"))
	}
	g.save("url", "hooks.example/s3cret")
	for _, file := range []string{"url", "https://hooks.example/s3cret"} {
		if got := g.want("log --follow --webhook-file "+file, "", exitUsage,
			"expected"); strings.Contains(got.err, "s3cret") {
			t.Errorf("the error quotes the URL: %s", got.err)
		}
	}
}

func TestEscapeForChatPreventsMentionsAndLinks(t *testing.T) {
	active := regexp.MustCompile(`[<>]|[@#~]\pL|\]\(|:/|:\pL|\.\pL|&[^alg]|&amp;\pL`)
	for _, text := range []string{
		"@channel @here @ann", "<!channel> <@U1> <https://a.example|click>",
		"[click](https://a.example) ![i](//a.example/i)", "~town-square #general",
		"www.a.example a.example ann@a.example mailto:ann", "&lt;!here&gt; &#64;all",
		"http://10.0.0.1/", strings.Repeat("&", 9000),
	} {
		if got := escapeForChat(text); active.MatchString(got) || len([]rune(got)) > 16383 {
			t.Errorf("%.80q became %.200q", text, got)
		}
	}
	if text := "12  2026-01-31 10:30:00Z  pay  pool is 1.5"; escapeForChat(text) != text {
		t.Errorf("plain text became %q", escapeForChat(text))
	}
}

func TestFollowReadsANewStoreFromItsStart(t *testing.T) {
	g := newServing(t)
	g.want("schema set pay typed/ - --reason stricter", "{}", 0, "")
	g.save("at", strings.TrimSpace(g.want("put pay n --value 1", "", 0, "").out)+" another-cluster\n")
	g.want("put pay n --value 2", "", 0, "")
	next, stop := g.start("log pay --follow --state at -o json --kind schema")
	defer stop()
	if gap, event := next(), next(); !strings.Contains(gap, "was replaced") || !strings.Contains(event, "stricter") {
		t.Errorf("got %s and %s", gap, event)
	}
}

func TestAnEmptyLogNamesItsRangeInUTC(t *testing.T) {
	g := newServing(t)
	if got := g.want("log pay --from 2001-01-01T10:00:00+02:00 --to 2001-01-01T11:00:00+02:00",
		"", 0, ""); !strings.Contains(got.err, "from 2001-01-01 08:00:00Z to 2001-01-01 09:00:00Z") {
		t.Errorf("log: got %+v, want the range in UTC", got)
	}
}
