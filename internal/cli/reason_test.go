package cli

import (
	"strings"
	"testing"
)

func TestEveryReasonTakesACommitMessage(t *testing.T) {
	g := newServing(t)
	for _, line := range []string{
		"put pay app/v --value 2", "rollout start pay live --no-wait", "rollout withdraw pay live",
		"rollback pay --prefix app/ --to 2 --yes",
	} {
		g.want(line+" --reason 'Lower the pool\r\n\r\nIt was\ttoo large.\n'", "", 0, "")
		g.want("log pay --count 1", "", 0, "Lower the pool; It was too large.\n")
	}
	long := " --reason 'Subject\n\n" + strings.Repeat("größer ", 200) + "'"
	g.want("put pay app/v --value 3"+long, "", 0, "only its start is recorded")
	g.want("rollout start pay live --no-wait"+long, "", 0, "only its start is recorded")
	g.want("rollout withdraw pay live"+long, "", 0, "only its start is recorded")
	body := strings.Repeat("x", 1024-len("Subject; "))
	g.want("rollback pay --prefix app/ --to 4 --yes --reason 'Subject\n\n"+body+"'", "", 0, "")
	g.want("log pay --count 1 --output json", "", 0, "Subject; "+body)
	g.want("put pay app/v --value 4 --reason 'a\x1bb'", "", exitUsage, "control characters")
}
