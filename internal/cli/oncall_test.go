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

	"github.com/conclave-dev/conclave/test/tier"
)

// newServing returns a store whose channel live serves app/v=good.
func newServing(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	for _, line := range []string{
		"settings set --feature-level 6", "put pay app/v --value good",
		"channel set pay live --prefix app/", "rollout start pay live",
	} {
		g.want(line, "", 0, "")
	}
	return g
}

func TestEveryWriteUnderAChannelSaysThatReadersLackIt(t *testing.T) {
	g := newServing(t)
	g.save("in.json", `{"a":"1","b":"2"}`)
	for _, c := range [][2]string{
		{"put pay app/j.json - --type application/json", `{"a":1}`},
		{"patch pay app/j.json - --if-match *", `{"a":2}`}, {"delete pay app/v", ""},
		{"txn pay -", `{"then":[{"op":"put","key":"app/v","text":"x"}]}`},
		{"import pay in.json --format nested --prefix app/", ""}, {"delete pay --prefix app/ --yes", ""},
	} {
		got := g.want(c[0], c[1], 0, "")
		if strings.Count(got.err, "run: conclave rollout start pay live --prefix app/\n") != 1 ||
			strings.Contains(got.out, "channel") {
			t.Errorf("%s: got %+v, want one rollout hint, on standard error only", c[0], got)
		}
	}
	for _, line := range []string{
		"put pay other --value x", "put pay app/v --value x --dry-run", "put pay app/v --value good",
	} {
		if got := g.want(line, "", 0, ""); got.err != "" {
			t.Errorf("%s says %s", line, got.err)
		}
	}
}

func TestRollbackHintWorksWhenPasted(t *testing.T) {
	for want, steps := range map[string][]string{
		"rollout undo":     {"rollout start pay live --now"},
		"rollout withdraw": {"rollout start pay live --no-wait"},
		"--now --release": {"rollout start pay live --now", "put pay app/w --value x",
			"rollout start pay live --no-wait", "rollout withdraw pay live", "delete pay app/w"},
		"skip the steps": {"rollout start pay live --now", "put pay app/untried --value x"},
	} {
		for _, back := range []string{"revert pay 8 --yes", "rollback pay --prefix app/v --to 4 --yes"} {
			t.Run(want+" after "+back, func(t *testing.T) {
				g := newServing(t)
				g.want("put pay app/v --value bad", "", 0, "8")
				for _, line := range steps {
					g.want(line, "", 0, "")
				}
				delete(g.env, "CONCLAVE_ENDPOINT")
				at := " --endpoint " + g.server.URL
				_, pasted, _ := strings.Cut(g.want(back+at, "", 0, want).err, ": conclave ")
				if pasted = strings.TrimSpace(pasted); want == "skip the steps" {
					pasted += " --now"
				}
				g.want(pasted, "", 0, "")
				g.want("render pay --prefix app/ --channel live"+at, "", 0, "good")
			})
		}
	}
}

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

func TestReadersAreGroupedByWhatTheyRun(t *testing.T) {
	got := conclave(t, readersPage(`"complete":true,"readers":[{"name":"a","state":"accepted","channel":"live","revision":6},
		{"name":"b","state":"accepted","channel":"live","revision":9,"candidate":true},{"name":"c","state":"accepted","channel":"live","revision":6},
		{"name":"d","state":"applying"}]`), "", "readers", "list", "pay")
	want := "channel live, candidate of revision 9, accepted: 1 of 4\nchannel live, release of revision 6, accepted: 2 of 4\nlive keys, applying: 1 of 4\n"
	if order := strings.Join(regexp.MustCompile(`(?m)^[a-d]`).FindAllString(got.out, -1), ""); got.err != want ||
		order != "bacd" {
		t.Errorf("got %+v, want the groups' counts and the order b, a, c, d", got)
	}
}

func TestFollowDeliversABacklogInOrderAndNamesAGap(t *testing.T) {
	g := newServing(t)
	for i := range 2*logPageSize + 5 {
		g.want(fmt.Sprint("put pay n --value ", i), "", 0, "")
	}
	next, stop := g.start("log pay --follow --from 7 --state at -o json")
	for revision := 8; revision < 8+2*logPageSize+5; revision++ {
		if line := next(); !strings.HasPrefix(line, fmt.Sprintf(`{"revision":%d,`, revision)) {
			t.Fatalf("got %s, want revision %d", line, revision)
		}
	}
	g.eventually("the position is saved", func() bool { return strings.HasPrefix(g.load("at"), "112 ") })
	if status := stop(); status != 0 {
		t.Errorf("exit status = %d, want 0", status)
	}
	g.want("put pay n --value lost", "", 0, "")
	g.want("purge pay --yes --force --admin", "", 0, "")
	g.want("schema set pay typed/ - --reason stricter", "{}", 0, "")
	next, stop = g.start("log --follow --from 7 --state at -o json --kind schema,withdrawn")
	if gap, event := next(), next(); !strings.Contains(gap, `"gap"`) ||
		!strings.Contains(gap, "after revision 112") || !strings.Contains(event, "stricter") {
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
	g.want("put pay n --value plain --reason '$(touch hacked) @here'", "", 0, "8")
	next, stop := g.start(`log --follow --from 7 --webhook-file url --exec 'test -e tried || { touch tried; exit 1; }; echo $CONCLAVE_EVENT_KINDS >>events; cat >>events'`)
	next()
	next()
	if body := <-bodies; !strings.HasPrefix(body, `/hook{"text":"8 `) || !strings.Contains(body, "created n") ||
		strings.Contains(body, "plain") || strings.Contains(body, "@here") {
		t.Errorf("the webhook got %s", body)
	}
	if stop(); !strings.HasPrefix(g.load("events"), "keys\n{\"revision\":8,") ||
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

func TestContextFillsUnsetOptions(t *testing.T) {
	g := newAPIFixture(t)
	var tokens atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens.Add(int32(len(r.Header["Authorization"])))
		refuse(http.StatusNotFound, `"code":"not_found","title":"elsewhere"`)(w, r)
	}))
	defer other.Close()
	g.env = map[string]string{"XDG_CONFIG_HOME": t.TempDir()}
	g.want("context set prod", "", exitUsage, "--endpoint")
	g.want("context set prod --client-token-file missing --endpoint "+g.server.URL, "", exitUsage, "existing file")
	g.want("context set prod --client-token-file app --endpoint "+g.server.URL, "", 0, "context use prod")
	g.want("context set other --endpoint "+other.URL, "", 0, "")
	g.want("context use prd", "", exitUsage, `no context is named "prd"`)
	g.want("context use prod", "", 0, "")
	g.want("context list", "", 0, "*          prod")
	g.want("whoami --admin-token-file admin", "", 0, "admin")
	t.Chdir(t.TempDir())
	g.want("whoami", "", 0, "token:app")
	g.want("get pay k --endpoint "+other.URL, "", 1, "elsewhere")
	for variable, value := range map[string]string{"CONCLAVE_ENDPOINT": other.URL, "CONCLAVE_CONTEXT": "other"} {
		g.env[variable] = value
		g.want("get pay k", "", 1, "elsewhere")
		g.want("context use prod", "", 0, variable+" wins")
		delete(g.env, variable)
	}
	if tokens.Load() != 0 {
		t.Error("the context's token went to another cluster")
	}
	g.want("context delete other", "", 0, "")
	g.env["CONCLAVE_CONTEXT"] = "other"
	g.want("get pay k", "", exitUsage, `no context is named "other"`)
}

func TestRollbackHintForConfigSetNamesGit(t *testing.T) {
	node := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Conclave-Revision", "48")
		switch {
		case strings.HasPrefix(r.URL.Path, "/v1/diff/"):
			fmt.Fprint(w, `{"from":6,"to":48,"changes":[{"key":"app/v","after":{"key":"app/v","text":"bad","by":"configset:shop/app"}}]}`)
		case r.Method == http.MethodPut:
			w.Header().Set("Conclave-Pending", "pay/live/app%2F")
			w.Header().Set("Conclave-Warning", `key "app/v" is managed by a ConfigSet; change the ConfigSet instead`)
		default:
			fmt.Fprint(w, `{"name":"live","stable":"live-r6","policy":{"prefix":"app/"}}`)
		}
	}
	for _, line := range []string{"rollout undo pay live", "rollout withdraw pay live", "put pay app/v --value x"} {
		if got := conclave(t, node, "", words(line)...); got.status != 0 ||
			!strings.Contains(got.err, "in git") || strings.Contains(got.err, "run: ") {
			t.Errorf("%s: got %+v, want success and advice that names git, not a command", line, got)
		}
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
