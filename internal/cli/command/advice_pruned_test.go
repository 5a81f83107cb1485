package command

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAdviceAfterLostHistory(t *testing.T) {
	watch := WithHints(new(cobra.Command), Hints{client.CodePruned: "Use --initial."})
	event := &client.Error{Code: client.CodePruned, Outcome: client.Rejected} // an event has no status
	if got := Advice(new(Env), watch, event); got != "Use --initial." {
		t.Errorf("after a watch's event, the advice is %q", got)
	}
	session := &client.Error{
		Status:         410,
		Code:           client.CodePruned,
		Outcome:        client.Rejected,
		OldestRevision: 9,
		Cause:          client.CauseSessionLost,
	}
	if got := Advice(new(Env), new(cobra.Command), session); got != "Run the command without --min-revision." {
		t.Errorf("after a restore, the advice is %q", got)
	}
}
