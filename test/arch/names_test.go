package arch

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestRulesKeepIOAndTheClockOutOfThePlanner(t *testing.T) {
	for source, want := range map[string]string{
		`import "context"`: "never import context",
		`import "sigs.k8s.io/controller-runtime/pkg/client"`:                 "never import sigs.k8s.io",
		`import "example.org/m/internal/contract/admin"; var c admin.Client`: "contract/admin.Client",
		`import "time"; var now = time.Now`:                                  "never use time.Now",
		`import m "k8s.io/apimachinery/pkg/apis/meta/v1"; var now = m.Now()`: "v1.Now",
		`import . "time"`: "dot-import time",
		`import "time"; var late = o.Now.After(time.Time{})`:                 "",
		`import "example.org/m/internal/contract/admin"; var s admin.Status`: "",
	} {
		root := t.TempDir()
		write(t, filepath.Join(root, "go.mod"), "module example.org/m\n")
		write(t, filepath.Join(root, "internal/controller/raftcluster/plan/plan.go"), "package plan\n"+source)
		tree, err := Load(root)
		if err != nil {
			t.Fatal(err)
		}
		found := CheckImports(tree, ModuleRules)
		if (want == "" && len(found) > 0) || (want != "" && (len(found) != 1 || !strings.Contains(found[0].Text, want))) {
			t.Errorf("%s: got %v, want %q", source, found, want)
		}
	}
}
