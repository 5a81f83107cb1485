package deploy

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/protect"
)

func TestNextStepsFitTheClusterAndTheProgram(t *testing.T) {
	for _, c := range []struct{ cluster, program, want string }{
		{"cfg", "conclave", "If it isn't, pass --raftcluster NAMESPACE/cfg."},
		{"shop/cfg", "conclave", "RaftCluster cfg must be in the application's namespace."},
		{"default/cfg", "conclave", "RaftCluster default/cfg must allow the application's namespace"},
		{"cfg", "conclave", "\n  conclave wait configset/web -n shop "},
		{"cfg", "kubectl conclave", "\n  kubectl conclave wait configset/web -n shop "},
	} {
		plan := &protect.Plan{Namespace: "shop", Settings: protect.Settings{Name: "web", RaftCluster: c.cluster}}
		got := nextSteps(plan, "conclave", c.program)
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got%s", c, got)
		}
	}
}
