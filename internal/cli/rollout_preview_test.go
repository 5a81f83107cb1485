package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// newPreviewStore has the channels staging and prod, which merge app.yaml over base/.
func newPreviewStore(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	g.putYAML("base", "db: {host: localhost, pool: 8, timeout: 5}\nlog: info")
	g.putYAML("staging", "db: {host: db.staging, timeout: 60}")
	g.putYAML("prod", "db: {host: db.prod}")
	for _, name := range []string{"staging", "prod"} {
		g.want("channel set pay "+name+" --layer base/ --layer "+name+"/", "", 0, "")
		g.want("rollout start pay "+name, "", 0, "")
	}
	return g
}

func (g *apiFixture) putYAML(layer, text string) {
	g.t.Helper()
	g.want("put pay "+layer+"/app.yaml -", text+"\n", 0, "")
}

func (g *apiFixture) wantDryRun(flags, want string) {
	g.t.Helper()
	line := "rollout start pay prod --dry-run" + flags
	if got := g.want(line, "", 0, "").out; got != want {
		g.t.Errorf("%s: got\n%swant\n%s", line, got, want)
	}
}

func TestPreviewMarksWhatStagingHasNotRun(t *testing.T) {
	g := newPreviewStore(t)
	g.wantDryRun("", "")
	// Prod overrides the host, so that change doesn't reach its readers.
	g.putYAML("base", "db: {host: other, pool: 16, timeout: 1}\nlog: info")
	g.putYAML("prod", "db: {host: db.prod}\nlog: warn")
	const fields = `modified app.yaml
- /db/pool: 8
+ /db/pool: 16
- /db/timeout: 5
+ /db/timeout: 1
- /log: "info"
+ /log: "warn"
`
	const missing = "! shared with channel staging, but not in its stable release: /db/pool, /db/timeout\n"
	const overridden = "! overridden in channel staging, so never run there: /db/timeout\n"
	before := g.want("release list pay", "", 0, "").out
	g.wantDryRun("", fields+missing+overridden)
	g.want("rollout start pay prod --dry-run -o json", "", 0,
		`{"channel":"staging","kind":"overridden","fields":["/db/timeout"]}`)
	if after := g.want("release list pay", "", 0, "").out; after != before {
		t.Errorf("releases after a dry run: got\n%swant\n%s", after, before)
	}

	g.want("rollout start pay staging --no-wait", "", 0, "")
	g.wantDryRun("", fields+missing+overridden)
	g.want("rollout promote pay staging", "", 0, "")
	g.wantDryRun("", fields+overridden)
	g.putYAML("staging", "db: {host: db.staging, timeout: 1}")
	g.want("rollout start pay staging --now", "", 0, "")
	g.wantDryRun("", fields)

	got := g.want("rollout start pay prod --now", "", 0, "")
	if !strings.Contains(got.err, fields) || strings.Count(got.out, "\n") != 1 || !strings.HasPrefix(got.out, "prod-r") {
		t.Errorf("rollout start: got %+v, want the fields on stderr, and only the result on stdout", got)
	}
}

func TestPreviewComparesSelectedSource(t *testing.T) {
	g := newPreviewStore(t)
	revision := strings.TrimSpace(g.want("put pay prod/app.yaml -", "db: {host: first}\n", 0, "").out)
	g.want("release create pay whole", "", 0, "")
	g.putYAML("prod", "db: {host: second}")
	for _, flags := range []string{" --revision " + revision, " --release whole --force"} {
		g.wantDryRun(flags, "modified app.yaml\n- /db/host: \"db.prod\"\n+ /db/host: \"first\"\n")
	}
	g.want("rollout start pay prod --dry-run --release missing", "", exitNotFound, "missing")
}

func TestPreviewShowsReorderedLayers(t *testing.T) {
	g := newPreviewStore(t)
	g.want("channel set pay prod --layer prod/ --layer base/", "", 0, "")
	g.wantDryRun(" --force", "modified app.yaml\n- /db/host: \"db.prod\"\n+ /db/host: \"localhost\"\n")
}

func TestPreviewGoesOnAfterFileThatCannotMerge(t *testing.T) {
	g := newPreviewStore(t)
	g.want("put pay prod/app.yaml - --force", "db: [unclosed", 0, "")
	g.want("put pay prod/z.yaml -", "a: 1\n", 0, "")
	g.want("rollout start pay prod --dry-run", "", exitUsage, "can't be merged")
	g.want("rollout start pay prod --no-wait --force", "", 0, "created z.yaml\n+ /a: 1")
}

func TestPreviewBeginsWithFileThatCannotMerge(t *testing.T) {
	g := newPreviewStore(t)
	var many strings.Builder
	for i := range 50 {
		fmt.Fprintf(&many, "f%02d: %d\n", i, i)
	}
	g.want("put pay base/a.yaml -", many.String(), 0, "")
	g.want("put pay prod/app.yaml - --force", "db: [unclosed", 0, "")
	g.want("rollout start pay prod --now", "", exitUsage, "modified app.yaml\n  can't be merged")
}

func TestPreviewLimitsItsOutput(t *testing.T) {
	g := newPreviewStore(t)
	var many strings.Builder
	for i := range 50 {
		fmt.Fprintf(&many, "f%02d: %d\n", i, i)
	}
	g.want("put pay prod/many.yaml -", many.String(), 0, "")
	g.want("put pay prod/long.conf -", strings.Repeat("a line of text;\n", 500), 0, "")
	g.want("put pay prod/huge.yaml -", "text: "+strings.Repeat("x", 100_000), 0, "")
	all := g.want("rollout start pay prod --dry-run", "", 0, "+ /f49: 49").out
	if got := strings.Count(all, "a line of text"); got != 500 {
		t.Errorf("--dry-run: got %d lines of long.conf, want 500", got)
	}
	got := g.want("rollout start pay prod --now", "", 0, "... and 34 more; --dry-run prints all").err
	if len(got) > 1000 || !strings.Contains(got, "created huge.yaml\ncreated long.conf\ncreated many.yaml\n+ /f00: 0") {
		t.Errorf("rollout start: got %.2000s, want the names of the large files, and the first fields", got)
	}
}

func TestPreviewHidesSensitiveFiles(t *testing.T) {
	g := newPreviewStore(t)
	const rules = `{"sensitive":["base/"],"rules":[{"who":["token:app"],"may":["read","write"],"keys":[""]}]}`
	g.want("access set pay -", rules, 0, "")
	const asApp = " --client-token-file app"
	g.want("put pay base/app.yaml -"+asApp, "db: {timeout: 1, password: hunter2}\n", 0, "")
	g.want("rollout start pay prod --dry-run --reveal"+asApp, "", 0, "hunter2")
	for _, flags := range []string{" --dry-run", " --dry-run -o json", " --now"} {
		got := g.want("rollout start pay prod"+flags+asApp, "", 0, "overridden")
		if text := got.out + got.err; strings.Contains(text, "hunter2") || strings.Contains(text, "password") {
			t.Errorf("rollout start%s: got %s, want neither the field's name nor its value", flags, text)
		}
	}
}

func TestFirstRolloutNamesLayersWithoutKeys(t *testing.T) {
	g := newPreviewStore(t)
	g.want("channel set pay eu --layer base/ --layer asia/ --layer eu/", "", 0, "")
	g.want("rollout start pay eu --dry-run", "", exitUsage, `layer "asia/" has no keys`)
	g.want("rollout start pay eu", "", exitUsage, `layer "eu/" has no keys`)
	g.want("rollout start pay eu --force", "", 0, `layer "eu/" has no keys`)
	g.putYAML("base", "log: debug")
	if got := g.want("rollout start pay eu --now", "", 0, "").err; strings.Contains(got, "warning") {
		t.Errorf("the second rollout: got %s, want no warning", got)
	}
}

const renderProd = "render pay --channel prod --prefix base/ --overlay prod/ --key app.yaml"

func TestALayerIsEmptiedOnlyByForce(t *testing.T) {
	for _, c := range []struct {
		layer, flags string
		status       int
		serves       string
	}{
		{"prod", "", exitUsage, "db.prod"},
		{"prod", " --dry-run", exitUsage, "db.prod"},
		{"prod", " --force", exitOK, "localhost"},
		{"base", "", exitUsage, "pool"},
	} {
		g := newPreviewStore(t)
		g.want("delete pay "+c.layer+"/app.yaml", "", 0, "")
		g.want("rollout start pay prod --now"+c.flags, "", c.status, `layer "`+c.layer+`/" would lose all its keys`)
		g.want(renderProd, "", 0, c.serves)
	}
}

func TestReturnToPreviousReleaseIsNeverHeld(t *testing.T) {
	for _, byName := range []bool{true, false} {
		g := newPreviewStore(t)
		g.want("delete pay prod/app.yaml", "", 0, "")
		empty := strings.Fields(g.want("rollout start pay prod --now --force", "", 0, "lose all its keys").out)[0]
		g.putYAML("prod", "db: {host: bad}")
		g.want("rollout start pay prod --now", "", 0, "")
		flags := " --release " + empty
		if !byName {
			flags = ""
			g.want("delete pay prod/app.yaml", "", 0, "")
		}
		g.want("rollout start pay prod --now"+flags, "", 0, "")
	}
}

// slowScreen calls meanwhile when it gets its first text.
type slowScreen struct{ meanwhile func() }

func (s slowScreen) Write(text []byte) (int, error) {
	s.meanwhile()
	return len(text), nil
}

func TestStartRollsOutWhatItShowed(t *testing.T) {
	g := newPreviewStore(t)
	g.putYAML("prod", "db: {host: shown}")
	screen := slowScreen{sync.OnceFunc(func() { g.putYAML("prod", "db: {host: unseen}") })}
	run(t.Context(), g.program("", io.Discard, screen), words("rollout start pay prod --now"))
	g.want(renderProd, "", 0, "shown")
	g.want("get pay prod/app.yaml", "", 0, "unseen")
}

func TestChannelListShowsKeysThatAreNotRolledOut(t *testing.T) {
	g := newPreviewStore(t)
	g.putYAML("base", "log: debug")
	g.putYAML("prod", "log: warn")
	g.want("rollout start pay staging --no-wait", "", 0, "")
	g.want("channel get pay prod", "", 0, "not rolled out  2 keys")
	for _, line := range []string{"channel list", "channel list pay"} {
		rows := strings.Split(g.want(line, "", 0, "").out, "\n")
		if !strings.HasSuffix(rows[1], "; NOT ROLLED OUT: 2 keys") || strings.Contains(rows[2], "NOT ROLLED") {
			t.Errorf("%s: got %q, want 2 keys for prod and none for staging", line, rows)
		}
	}
}

func TestPreviewMarksWhatStagingTookBack(t *testing.T) {
	const badBase = "db: {host: localhost, pool: 0, timeout: 5}\nlog: info"
	withdraw := func(g *apiFixture, layer, text string) {
		g.putYAML(layer, text)
		g.want("rollout start pay staging --no-wait", "", 0, "")
		g.want("rollout withdraw pay staging", "", 0, "")
	}
	markPattern := regexp.MustCompile(`! tried in channel staging, and (\w+) there with staging-r\d+(.*)`)
	for name, c := range map[string]struct {
		prepare func(*apiFixture)
		want    string
	}{
		"beside a later change": {want: "withdrawn: /db/pool", prepare: func(g *apiFixture) {
			withdraw(g, "base", badBase)
			g.putYAML("base", badBase+"\nretries: 3")
		}},
		"undone": {want: "undone: /db/pool", prepare: func(g *apiFixture) {
			g.putYAML("base", badBase)
			g.want("rollout start pay staging --now", "", 0, "")
			g.want("rollout undo pay staging", "", 0, "")
		}},
		"copied between overlays": {want: "withdrawn: /db/pool", prepare: func(g *apiFixture) {
			withdraw(g, "staging", "db: {host: db.staging, timeout: 60, pool: 0}")
			g.putYAML("prod", "db: {host: db2.prod, pool: 0}")
		}},
		"during the next rollout": {want: "withdrawn: /db/pool", prepare: func(g *apiFixture) {
			withdraw(g, "base", badBase)
			g.putYAML("staging", "db: {host: db2.staging}")
			g.want("rollout start pay staging --no-wait --force", "", 0, "")
		}},
		"two withdrawals": {want: "withdrawn: /db/pool; withdrawn: /ttl", prepare: func(g *apiFixture) {
			withdraw(g, "base", badBase)
			withdraw(g, "base", "db: {host: localhost, pool: -1, timeout: 5}\nlog: info\nttl: 7")
			g.putYAML("base", badBase+"\nttl: 7")
		}},
		"corrected": {prepare: func(g *apiFixture) {
			withdraw(g, "base", badBase)
			g.putYAML("base", "db: {host: localhost, pool: 16, timeout: 5}\nlog: info")
		}},
		"passed on a retry": {prepare: func(g *apiFixture) {
			withdraw(g, "base", badBase)
			g.want("rollout start pay staging --now --force", "", 0, "")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newPreviewStore(t)
			c.prepare(g)
			preview := g.want("rollout start pay prod --dry-run", "", 0, "/db/pool").out
			var marks []string
			for _, match := range markPattern.FindAllStringSubmatch(preview, -1) {
				marks = append(marks, match[1]+match[2])
			}
			got := strings.Join(marks, "; ")
			if got != c.want {
				t.Errorf("rollout start --dry-run marks %q, want %q:\n%s", got, c.want, preview)
			}
		})
	}
}
