package cli

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	asApp    = " --client-token-file app"
	appRules = "mode: enforced\r\nrules:\r\n- who: [token:app]\r\n  may: [read, write, rollback, schemas]\r\n  keys: [db/]\r\n"
)

// utf16File returns ASCII text as PowerShell saves it.
func utf16File(text string) string { return "\xff\xfe" + strings.ReplaceAll(text, "", "\x00")[1:] }

func TestAdminVariablesReachClientPortsOnlyOnRequest(t *testing.T) {
	g := newAPIFixture(t)
	g.want("whoami", "", 0, "anonymous")
	g.want("whoami --admin", "", 0, "admin")
	g.want("whoami --token-file admin", "", 0, "admin")
	g.want("whoami --admin"+asApp, "", exitUsage, "not both")
	g.want("access get --client-token-file=", "", exitUsage, "is empty")
	g.want("whoami --client-token-file "+command.Trim(g.load("app")), "", exitUsage, "expected a file name")
	g.want("access mode enforced --minimum", "", 0, "")
	g.want("access mode pay open", "", 0, "stays enforced")
	g.want("get pay k", "", exitDenied, "Add --admin")
	g.env["CONCLAVE_CLIENT_TOKEN"] = g.load("app")
	g.want("whoami", "", 0, "token:app")
	g.want("access get", "", exitDenied, "conclave whoami")
}

func TestCommandsNeedOnlyTheRightsOnTheirPrefix(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access mode enforced", "", 0, "")
	g.want("access set pay -", utf16File(appRules), 0, "")
	g.save("editor", "#!/bin/sh\necho 3 > \"$1\"\n")
	g.env["EDITOR"] = "./editor"
	for _, step := range [][3]string{
		{"put pay db/a - --type application/json", "{}", "4"},
		{"patch pay db/a - --if-match '*'", `{"x":1}`},
		{"get pay db/a", "", `"x"`},
		{"edit pay db/b"},
		{"list", "", "pay         -"},
		{"list pay --prefix db/", "", "db/b"},
		{"history pay db/a", "", "BYTES   REASON"},
		{"history pay db/a --authors", "", "token:app"},
		{"watch pay --prefix db/ --from 4 --count 1", "", "5 put db/a"},
		{"watch pay --prefix db/ --from 4 --count 1 --authors", "", "5 put token:app db/a"},
		{"diff pay --prefix db/ --from 4"},
		{"render pay --prefix db/"},
		{"export pay --prefix db/"},
		{"rollback pay --prefix db/ --to 4", "y\n"},
		{"import pay - --prefix db/ --format nested --prune", "c: 1\nd: 2"},
		{"import pay - --prefix db/ --format nested --atomic", "c: 2"},
		{"txn pay -", `{"then":[{"op":"get","key":"db/c"}]}`},
		{"delete pay db/c"},
		{"delete pay --prefix db/ --yes"},
		{"schema put pay db/ -", "{}"},
		{"schema get pay db/"},
		{"schema delete pay db/"},
		{"status"},
		{"whoami pay", "", `read, write, rollback, schemas on "db/"`},
		{"can-i write pay db/", "", "/v1/access/pay rules[0]"},
	} {
		g.want(step[0]+asApp, step[1], 0, step[2])
	}
	g.want("access set pay -", "rules: [{who: [token:app], may: [write], keys: [k]}]", 0, "")
	g.want("delete pay k"+asApp, "", exitNotFound, "")
	g.want("can-i read pay k"+asApp, "", exitDenied, "no\n")
	g.want("can-i read pay db/x --as token:app --policy -", appRules, 0, "yes")
	g.want("get pay last"+asApp, "", exitDenied, "")
	g.eventually("the audit log", func() bool { return strings.Contains(g.load("audit"), `"last"`) })
	if log := g.load("audit"); strings.Count(log, `"refused"`) != 1 {
		t.Errorf("a command made a hidden request without the right:\n%s", log)
	}
}

func TestAccessDocuments(t *testing.T) {
	g := newAPIFixture(t)
	for in, says := range map[string]string{
		"":             "expected one JSON or YAML object",
		"{\"a\":1,\n}": "standard input",
		"rule: []":     `unknown field "rule"`,
		"rules:\n- who: [token:a]\n  may: [read]\n  keys:\n  -\n": "null",
	} {
		g.want("access set pay -", in, exitUsage, says)
	}
	g.want("access set '' -", appRules, exitUsage, "is empty")
	g.want("access mode pay", "", exitUsage, "expected open")
	g.want("access set pay - --dry-run", appRules, 0, "")
	g.want("access get pay", "", 0, "{}")
	g.want("access set -", g.want("access get -o yaml", "", 0, "sha256").out, 0, "replaces the tokens")
	g.want("whoami"+asApp, "", 0, "token:app")
	g.save("editor", "#!/bin/sh\ncat >> \"$1\"\n")
	g.env["EDITOR"] = "./editor"
	g.want("access edit pay", "", 0, "nothing was changed")
	g.want("access edit pay", appRules, 0, "")
	g.want("access edit pay", "mode: open\n", exitFailure, "your edits are saved")
	g.want("access delete pay", "", exitFailure, "mode")

	next, stop := g.start("watch pay --prefix db/ --initial" + asApp)
	next()
	g.want("access set pay -", "{}", 0, "")
	if line, status := next(), stop(); line != "" || status != exitDenied {
		t.Errorf("without its right, the watch printed %q and ended with %d", line, status)
	}
	g.want("access mode pay open", "", 0, "")
	g.want("access delete pay", "", 0, "")
}

func TestTokensAndRevocations(t *testing.T) {
	g := newAPIFixture(t)
	if token := g.load("app"); !regexp.MustCompile(`^conclave_\S{43}\n$`).MatchString(token) {
		t.Errorf("standard output is %q", token)
	}
	g.want("access revoke token:app", "", 0, "")
	g.want("whoami"+asApp, "", exitDenied, "revoked; ask an admin for a new one")
	g.save("app", utf16File(g.want("access token create app", "", 0, "").out))
	g.want("whoami"+asApp, "", 0, "token:app")
	g.want("access token remove app", "", 0, "")
	g.want("whoami"+asApp, "", exitDenied, "")
	g.want("access token remove app", "", exitNotFound, "token list")
	g.want("access revoke --pod-uid checkout-0", "", exitUsage, "metadata.uid")
	g.want("access revoke --pod-uid 01234567-0123-0123-0123-0123456789ab", "", 0, "")
	g.want("access get", "", 0, `"podUID": "01234567-`)
	var creating sync.WaitGroup
	for i := range 8 {
		creating.Go(func() { g.want(fmt.Sprint("access token create ci", i), "", 0, "") })
	}
	creating.Wait()
	if list := g.want("access token list", "", 0, "").out; strings.Count(list, "valid") != 8 {
		t.Errorf("concurrent creates left:\n%s", list)
	}
}

func TestTokenCreateUsesTheServersClock(t *testing.T) {
	now := time.Date(2001, 2, 3, 0, 0, 0, 0, time.UTC)
	got := conclave(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", now.Format(http.TimeFormat))
		w.Header().Set("ETag", `"0"`)
		answer(t, r.Method+" /v1/access", "{}")(w, r)
	}, "", "access", "token", "create", "ci", "--for", "1h")
	if !strings.Contains(got.err, "2001-02-03 01:00:00Z") {
		t.Errorf("got %+v, want an expiry by the server's clock", got)
	}
}

func TestADeniedRetryKeepsTheUnknownExitStatus(t *testing.T) {
	if status := exitStatus(&client.Error{
		Status: 403, Code: client.CodeForbidden, Outcome: client.Unknown,
	}); status != exitUnknown {
		t.Errorf("exitStatus = %d, want exitUnknown", status)
	}
}

func TestSuggestFromARealAuditLog(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access mode report", "", 0, "")
	g.want("access set pay -", "rules: [{who: [token:old], may: [read], keys: [x]}]", 0, "")
	g.save("bad", "conclave_wrong")
	work := []string{"put pay db/url --value 1", "get pay db/url", "list pay --prefix db/", "put pay top --value 1"}
	for _, line := range append(work, "list pay --prefix to", "settings get", "list web") {
		g.want(line+asApp, "", 0, "")
	}
	g.want("list pay --client-token-file bad", "", 0, "")
	g.want("put pay last --value 1", "", 0, "")
	g.eventually("the audit log", func() bool { return strings.Contains(g.load("audit"), `"last"`) })
	log := strings.ReplaceAll("level=INFO {x\n"+strings.Repeat("x", 3*(64<<10))+"\n"+g.load("audit")+`{"audit":tr`,
		"\n", "\r\n[pod/cfg-0/node] 2026-01-02T03:04:05Z ")
	g.save("saved", utf16File(log))
	const rules = `{"rules":[{"who":["token:old"],"may":["read"],"keys":["x"]},{"who":["token:app"],"may":["read"],"keys":["db/"]},` +
		`{"who":["token:app"],"may":["write"],"keys":["db/url","top"]}]}`
	got := g.want("access suggest pay saved -o json", "", 0, rules)
	for _, warning := range []string{
		"anonymous callers", "invalid credentials", "--widen grants read on all keys",
		"settings on the store", `"web"`, "damaged",
	} {
		if !strings.Contains(got.err, warning) {
			t.Errorf("no warning about %s", warning)
		}
	}
	g.want("access suggest pay --widen", log, 0, `widened: token:app gets write on "db/"`)
	g.want("access suggest pay", "no audit\n", exitUsage, "no audit lines")
	g.want("access set pay -", got.out, 0, "")
	g.want("access mode pay enforced", "", 0, "")
	for _, line := range work {
		g.want(line+asApp, "", 0, "")
	}
	g.want("get pay denied"+asApp, "", exitDenied, "")
	g.eventually("the audit log", func() bool { return strings.Contains(g.load("audit"), `"denied"`) })
	g.want("access suggest pay audit -o json", "", 0, rules)
}

func TestSuggestStaysWithinTheLimits(t *testing.T) {
	g := newAPIFixture(t)
	log := func(keys int) string {
		var text strings.Builder
		for i := range keys {
			fmt.Fprintf(&text, `{"audit":true,"who":"token:app","right":"read","namespace":"pay","key":"db/%0100d","decision":"would-refuse"}`+"\n", i)
		}
		return text.String()
	}
	g.want("access set pay -", g.want("access suggest pay", log(130), 0, "3 new").out, 0, "")
	g.want("access suggest pay", log(3000), exitFailure, "Use --widen")
	g.want("access suggest pay --widen --offline", log(3000), 0, "0 existing, 1 new")
}

func TestConsoleKeepsTheTokenOutOfArgumentsAndTheProxy(t *testing.T) {
	g := newAPIFixture(t)
	fragment := "/console/#token=" + command.Trim(g.load("app"))
	g.want("console --print-url"+asApp, "", 0, g.server.URL+fragment+"\n")
	g.save("browser", "#!/bin/sh\necho \"$*\" > opened\n")
	g.env["BROWSER"] = "./browser"
	_, stop := g.start("console" + asApp)
	g.eventually("the browser", func() bool { return g.load("opened") != "" })
	page := command.Trim(g.load("opened"))
	info, err := os.Stat(page)
	g.check(err)
	match := regexp.MustCompile(`url=(.*)` + fragment).FindStringSubmatch(g.load(page))
	if match == nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("login page has mode %v and content %s, want 0600 and the console's URL", info.Mode(), g.load(page))
	}
	g.want("whoami --endpoint "+match[1], "", 0, "anonymous")
	g.want("whoami --endpoint "+match[1]+asApp, "", 0, "token:app")
	if status := stop(); status != 0 || g.load(page) != "" {
		t.Errorf("status %d, login page %q", status, g.load(page))
	}
}

func TestAccessSetCountsTheRulesThatItRemoves(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access set pay -", appRules, 0, "")
	more := appRules + "- {who: [token:app], may: [read], keys: [k]}\r\n"
	if got := g.want("access set pay -", more, 0, ""); strings.Contains(got.err, "removed") {
		t.Errorf("an added rule got a warning: %s", got.err)
	}
	g.want("access set pay - --dry-run", "{}", 0, "2 would be removed or changed, 0 kept")
	if got := g.want("access set pay -", appRules, 0, ""); !strings.Contains(got.err, "1 removed or changed, 1 kept") {
		t.Errorf("standard error is %q", got.err)
	}
}

func TestAccessSetWarnsOfRemovedGroupMembersAndAuditing(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access set -", "groups: {pay: [user:a, user:b]}", 0, "")
	got := g.want("access set -", "auditReads: true\ngroups: {pay: [user:b, user:a], shop: [user:c]}", 0, "")
	if strings.Contains(got.err, "removed") || strings.Contains(got.err, "audit") {
		t.Errorf("additions got a warning: %s", got.err)
	}
	g.want("access set - --dry-run", "{}", 0, `group "pay": 2 would be removed, 0 kept`)
	got = g.want("access set -", "groups: {pay: [user:a]}", 0, "")
	for _, want := range []string{
		`group "pay": 1 removed, 1 kept`, `group "shop": 1 removed, 0 kept`, "auditReads: true",
	} {
		if !strings.Contains(got.err, want) {
			t.Errorf("standard error lacks %q: %s", want, got.err)
		}
	}
}
