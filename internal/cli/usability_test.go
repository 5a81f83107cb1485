package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

func TestEveryCommandIsInAHelpGroup(t *testing.T) {
	for _, cmd := range rootCommand(&command.Env{}).Commands() {
		if cmd.GroupID == "" && cmd.Name() != "connection" && cmd.Name() != "version" {
			t.Errorf("%s has no group; add it in addCommands", cmd.Name())
		}
	}
}

func TestCommonVerbsAndOldNamesFindTheSameCommand(t *testing.T) {
	root := rootCommand(&command.Env{})
	for verb, old := range map[string]string{
		"set": "put", "release create": "release make", "schema set": "schema put",
		"access token delete": "access token remove",
		"settings delete":     "settings reset", "members create": "members add",
		"members delete": "members remove", "backup create": "backup save",
	} {
		a, restA, _ := root.Find(words(verb))
		b, restB, _ := root.Find(words(old))
		if a != b || len(restA)+len(restB) > 0 {
			t.Errorf("%q runs %q, and %q runs %q", verb, a.CommandPath(), old, b.CommandPath())
		}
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

func TestCompletionOfNamespacesAndReleases(t *testing.T) {
	g := newAPIFixture(t)
	for _, line := range []string{
		"settings set --feature-level 4", "set pay k --value 1", "set shop k --value 1",
		"release create pay v1", "release create pay rc",
	} {
		g.want(line, "", 0, "")
	}
	for line, want := range map[string]string{
		"get p": "pay :4", "render ''": "pay shop :4", "txn s": "shop :4", "txn shop ''": ":0",
		"usage s": "shop :4", "can-i read p": "pay :4",
		"backup restore ''": ":0", "backup restore dir p": "pay :4", "access set p": "pay :0",
		"access mode ''":        "pay shop open report enforced :4",
		"release delete pay ''": "v1 rc :4", "release delete pay v1 ''": ":4", "render pay --release v": "v1 :4",
		"diff pay --from-release r": "rc :4", "rollback pay --to-release v": "v1 :4", "get --release ''": ":4",
	} {
		if got := strings.Join(strings.Fields(g.want("__complete "+line, "", 0, "").out), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestAnErrorIsSaidOnce(t *testing.T) {
	got := newAPIFixture(t).want("get pay db/ü", "", exitNotFound, "")
	if first, _, _ := strings.Cut(got.err, "\n"); first != "conclave: no such key: pay/db/ü (key_not_found)" {
		t.Errorf("first line = %q, want only the error's detail and code", first)
	}
}

func TestNamespaceFlagIsExplained(t *testing.T) {
	const hint = "The store's namespace is an argument: conclave "
	g := newAPIFixture(t)
	t.Setenv("PATH", t.TempDir()) // no kubectl
	g.want("get -n pay k", "", exitUsage, hint+"get NAMESPACE KEY")
	g.want("delete -n pay k", "", exitUsage, hint+"delete NAMESPACE")
	g.want("list -n pay", "", exitFailure, hint+"list [NAMESPACE]")
	g.want("list -n pay", "", exitFailure, "warning: CONCLAVE_ENDPOINT is ignored")
	if got := g.want("list pay -n shop --cluster cfg", "", exitFailure, ""); strings.Contains(got.err, hint) ||
		strings.Contains(got.err, "warning") {
		t.Errorf("a deliberate -n got %q", got.err)
	}
}

func TestAdminTokenFileFlag(t *testing.T) {
	g := newAPIFixture(t)
	delete(g.env, "CONCLAVE_ADMIN_TOKEN_FILE")
	g.want("whoami --admin-token-file admin", "", 0, "admin")
	g.want("whoami --admin-token-file none", "", exitUsage, "--admin-token-file: open none")
	g.want("whoami --admin-token-file=", "", exitUsage, "is empty")
	g.want("whoami --admin-token-file admin --token-file admin", "", exitUsage, "not both")
	for _, line := range []string{"members list", "backup save out.backup.gz"} {
		g.want(line+" --admin-token-file none", "", exitUsage, "open none")
	}
}

func TestRenderOutputYAMLPointsToFormat(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay k --value 1", "", 0, "")
	g.want("render pay -o yaml", "", 0, "use --format yaml")
	if got := g.want("render pay -o yaml --format json", "", 0, ""); got.err != "" {
		t.Errorf("an explicit format got %q", got.err)
	}
}

func TestAgentWarnsOfSiblings(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay app/k --value 1", "", 0, "")
	warnings := &lineWaiter{want: `did you mean "app/"`, seen: make(chan struct{})}
	p := g.program("", t.Output(), io.MultiWriter(t.Output(), warnings))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan int)
	go func() { done <- run(ctx, p, words("agent pay --prefix app --to out.json")) }()
	select {
	case <-warnings.seen:
	case <-ctx.Done():
		t.Error("no warning")
	}
	cancel()
	<-done
}

// lineWaiter closes seen when a write contains want.
type lineWaiter struct {
	want string
	seen chan struct{}
}

func (w *lineWaiter) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.want) {
		close(w.seen)
	}
	return len(p), nil
}
