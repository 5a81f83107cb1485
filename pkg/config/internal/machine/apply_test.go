package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
)

// hasCase reports whether dispatch knows the type of command. An empty command hasn't passed its
// Check, so its handler may panic for another reason.
func hasCase(command logcmd.Command) (found bool) {
	defer func() { found = !strings.Contains(fmt.Sprint(recover()), "has no case in dispatch") }()
	New(feature.NewestLevel).dispatch(1, command)
	return true
}

func TestEachRowOfTheCommandTableHasACase(t *testing.T) {
	type unlisted struct{ logcmd.Command }
	if hasCase(unlisted{}) {
		t.Fatal("a command outside the table has a case, so this test can't find a missing one")
	}
	for kind, row := range logcmd.Table {
		if len(row.Layouts) > 0 && !hasCase(row.New()) {
			t.Errorf("kind %d: add a case for %T to dispatch", kind, row.New())
		}
	}
}
