package cli

import (
	"io"
	"strings"
	"testing"
)

const bringsBack = "brings back changes"

// withdraw rolls out the live keys, and withdraws them.
func (g *apiFixture) withdraw() {
	g.want("rollout start pay live --no-wait", "", 0, "")
	g.want("rollout withdraw pay live", "", 0, "")
}

func TestRolloutStartAndAdviceWarnOfWithdrawnChange(t *testing.T) {
	for state, retreat := range map[string]func(*apiFixture){
		"withdrawn": (*apiFixture).withdraw,
		"undone": func(g *apiFixture) {
			g.want("rollout start pay live --now", "", 0, "")
			g.want("rollout undo pay live", "", 0, "")
		},
	} {
		t.Run(state, func(t *testing.T) {
			g := newServing(t)
			g.want("put pay app/v --value bad", "", 0, "6")
			retreat(g)
			named := `"app/v" (` + state + " with live-r6)"
			g.want("put pay app/other --value 1", "", 0, named)
			revision := strings.TrimSpace(g.want("put pay app/other --value 2", "", 0, named).out)
			if got := g.want("revert pay --yes "+revision, "", 0, named); strings.Contains(got.err, "--now") {
				t.Errorf("the advice skips the steps: %s", got.err)
			}
			g.want("rollout start pay live --no-wait --release live-r6", "", 0, named)
			g.want("rollout start pay live --no-wait --revision 6", "", 0, named)
			_, warning, _ := strings.Cut(g.want("rollout start pay live --no-wait", "", 0, named).err, "warning:")
			if strings.Contains(warning, "app/other") {
				t.Errorf("a new change counts as withdrawn: %s", warning)
			}
			g.want("rollout promote pay live", "", 0, named)

			// The retry has worked, so the value is an ordinary one.
			g.want("put pay app/v --value good", "", 0, "")
			g.want("rollout start pay live --now", "", 0, "")
			if got := g.want("put pay app/v --value bad", "", 0, ""); strings.Contains(got.err, bringsBack) {
				t.Errorf("after a completed retry: %s", got.err)
			}
		})
	}
}

func TestAWithdrawnChangeIsFoundAfterLaterEdits(t *testing.T) {
	for name, c := range map[string]struct {
		good, bad, later string
		returns          bool
	}{
		"another line":              {"a: 4\nb: 1\n", "a: 0\nb: 1\n", "a: 0\nb: 2\n", true},
		"another field of one line": {`{"a":4,"b":1}`, `{"a":0,"b":1}`, `{"a":0,"b":2}`, true},
		"a removed line":            {"a=4\nb=1\n", "b=1\n", "b=2\n", true},
		"a removed item":            {"l: [x, y]\nb: 1\n", "l: [x]\nb: 1\n", "l: [x]\nb: 2\n", true},
		"an indentation":            {"a:\n  b: 1\nc: 1\n", "a:\nb: 1\nc: 1\n", "a:\nb: 1\nc: 2\n", true},
		"one of two mistakes":       {"a=4\nb=1\n", "a=0\n", "a=5\n", true},
		"a line that occurs twice": {"x:\n n: 0\ny:\n n: 4\n", "x:\n n: 0\ny:\n n: 0\n",
			"x:\n n: 0\ny:\n n: 0\nz: 1\n", true},
		"two swapped values": {"x:\n n: 0\ny:\n n: 4\n", "x:\n n: 4\ny:\n n: 0\n",
			"x:\n n: 4\ny:\n n: 0\nz: 1\n", true},
		"a restored order":     {"allow\ndeny\n", "deny\nallow\n", "allow\ndeny\nlog\n", false},
		"Latin-1":              {"a=4\nb=\xe9\n", "a=0\nb=\xe9\n", "a=0\nb=\xe8\n", true},
		"binary":               {"\xff1", "\xff2", "\xff2", true},
		"a corrected value":    {"4", "0", "5", false},
		"a corrected field":    {"a: 4\nb: 1\n", "a: 0\nb: 1\n", "a: 5\nb: 1\n", false},
		"a corrected item":     {"l: [x, y]\n", "l: [x, y, bad]\n", "l: [x, y, z]\n", false},
		"a field that is back": {"a=4\nb=1\n", "b=1\n", "a=5\nb=1\n", false},
		"a restored line":      {"a: 4\nb: 1\n", "a: 0\nb: 1\n", "a: 4\nb: 2\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newServing(t)
			g.want("put pay app/f -", c.good, 0, "")
			g.want("rollout start pay live --now", "", 0, "")
			g.want("put pay app/f -", c.bad, 0, "")
			g.withdraw()
			g.want("put pay app/f -", c.later, 0, "")
			if got := g.want("rollout start pay live --no-wait", "", 0, ""); strings.Contains(got.err, bringsBack) != c.returns {
				t.Errorf("got %q, want a warning: %v", got.err, c.returns)
			}
		})
	}
}

func TestAnEarlierWithdrawalIsNamedAfterAnotherRollout(t *testing.T) {
	g := newServing(t)
	g.want("put pay app/w --value 1", "", 0, "6")
	g.want("delete pay app/v", "", 0, "7")
	g.withdraw()
	g.want("rollout start pay live --now --revision 6", "", 0, "completed")
	g.want("put pay app/w --value 2", "", 0, `readers: "app/v" (withdrawn with live-r7);`)
}

func TestTheLastWithdrawalIsNamedWithoutEvents(t *testing.T) {
	g := newAPIFixture(t)
	for _, line := range []string{
		"put pay app/v --value good", "channel set pay live --prefix app/",
		"rollout start pay live", "put pay app/v --value bad",
	} {
		g.want(line, "", 0, "")
	}
	g.withdraw()
	g.want("rollout start pay live --no-wait", "", 0, `"app/v" (withdrawn with `)
}

// keyboard is standard input at a terminal.
type keyboard struct{ io.Reader }

func (keyboard) IsTerminal() bool { return true }

func TestATerminalAsksBeforeAWithdrawnChangeSkipsTheSteps(t *testing.T) {
	for _, c := range []struct {
		value, flags, answer string
		asks                 bool
		serves               string
	}{
		{"bad", "", "n\n", true, "good"},
		{"bad", "", "y\n", true, "bad"},
		{"bad", " --yes", "", false, "bad"},
		{"fixed", "", "", false, "fixed"},
	} {
		g := newServing(t)
		g.want("put pay app/v --value bad", "", 0, "")
		g.withdraw()
		g.want("put pay app/v --value "+c.value, "", 0, "")
		screen := new(fakeTerminal)
		p := g.program("", io.Discard, screen)
		p.Stdin = keyboard{strings.NewReader(c.answer)}
		status := run(t.Context(), p, words("rollout start pay live --now"+c.flags))
		output := screen.String()
		if strings.Contains(output, "[y/N]") != c.asks || strings.Count(output, bringsBack) > 1 ||
			(status != 0) != (c.serves == "good") {
			t.Errorf("%+v: status %d after %s", c, status, output)
		}
		g.want("render pay --prefix app/ --channel live", "", 0, c.serves)
	}
}

func TestARefusedUndoNamesAWithdrawnChangeInTheReleaseThatItAdvises(t *testing.T) {
	g := newServing(t)
	for _, value := range []string{"old", "new"} {
		g.want("put pay app/v --value "+value, "", 0, "")
		g.want("rollout start pay live --now", "", 0, "")
	}
	g.want("put pay app/v --value old", "", 0, "")
	g.withdraw()
	g.want("rollout undo pay live", "", 1, bringsBack)
}

func TestWithdrawalWarnsOfLiveKeys(t *testing.T) {
	g := newServing(t)
	g.want("put pay app/v --value bad", "", 0, "")
	g.want("rollout start pay live --no-wait", "", 0, "")
	g.want("rollout withdraw pay live", "", 0, "The live keys may still hold the bad change")
}

func TestRolloutAdviceNamesChecks(t *testing.T) {
	g := newServing(t)
	g.want("put pay app/v --value a", "", 0, "rollout start pay live --prefix app/\n")
	g.want("channel set pay live --check errors,latency", "", 0, "")
	const advice = "rollout start pay live --prefix app/ --check errors= --check latency=\nPut each check's command"
	revision := strings.TrimSpace(g.want("put pay app/v --value b", "", 0, advice).out)
	g.want("revert pay --yes "+revision, "", 0, advice)
}
