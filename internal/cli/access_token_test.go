package cli

import (
	"strings"
	"testing"
)

func TestASecondTokenSaysHowToRemoveTheFirst(t *testing.T) {
	g := newAPIFixture(t)
	got := g.want("access token create app", "", 0, "stays valid")
	_, rest, _ := strings.Cut(got.err, "with: conclave ")
	remove, _, _ := strings.Cut(rest, "\n")
	g.want(remove, "", 0, "")
	g.want("whoami"+asApp, "", exitDenied, "")
	g.save("app", got.out)
	g.want("whoami"+asApp, "", 0, "token:app")
}
