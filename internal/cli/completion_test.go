package cli

import (
	"strings"
	"testing"
)

func TestCanICompletesRightsAndKeys(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay db/url --value 1 --admin", "", exitOK, "")
	g.want("__complete can-i r", "", exitOK, "rollback\n")
	g.want("__complete can-i --admin read pay db/", "", exitOK, "db/url\n")
}

func TestCompletionOfNamespacesAndReleases(t *testing.T) {
	g := newAPIFixture(t)
	for _, line := range []string{
		"set pay k --value 1", "set shop k --value 1",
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
