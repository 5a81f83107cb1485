package cli

import (
	"strings"
	"testing"
)

func TestBackupSaveRefusesATerminal(t *testing.T) {
	g := newAPIFixture(t)
	url, requests := serveBackup(t, nil)
	screen := g.onTerminal("backup save - --retry-for 1ms --ops "+url, "")
	if !strings.Contains(screen, "standard output is a terminal") || requests.Load() != 0 {
		t.Errorf("after %d requests, the screen shows %q", requests.Load(), screen)
	}
}

func TestAWrongGuessNamesTheRightCommand(t *testing.T) {
	g := newAPIFixture(t)
	g.want("rm pay a", "", exitUsage, "conclave delete NAMESPACE KEY")
	g.want("release ls pay", "", exitUsage, "use one of: create, delete, list")
	g.want("list pay db/", "", exitUsage, "use --prefix db/")
	g.want("diff pay", "", exitUsage, "--from-release")
	g.want("rollback pay", "", exitUsage, "--to-release")
	g.want("get pay db/", "", exitFailure, "it is a prefix")
}

func TestCanICompletesRightsAndKeys(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay db/url --value 1 --admin", "", exitOK, "")
	g.want("__complete can-i r", "", exitOK, "rollback\n")
	g.want("__complete can-i --admin read pay db/", "", exitOK, "db/url\n")
}
