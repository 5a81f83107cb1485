package arch

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestPictureAllowsOnlyDownwardImports(t *testing.T) {
	for _, c := range []struct{ importer, imported, want string }{
		{"internal/cli/x", "internal/exchange", ""},
		{"internal/cli/x", "internal/cli/y", ""},
		{"internal/node/ops/x", "internal/node/member/y", ""},
		{"internal/cli/x", "internal/node/problem", onlyDownwards},
		{"internal/document/x", "pkg/config", onlyDownwards},
		{"internal/trust/x", "internal/document", onlyDownwards},
		{"internal/system/x", "api/v1", onlyDownwards},
		{"internal/node/member/x", "internal/node/rollout", onlyDownwards},
		{"internal/node/rollout/x", "internal/node/serving/gate", onlyDownwards},
		{"internal/cli/x", "test/harness", "doesn't list it"},
		{"internal/twelfth", "internal/system/redact", "no row for this package"},
	} {
		root := t.TempDir()
		write(t, filepath.Join(root, "go.mod"), "module example.org/m\n")
		write(t, filepath.Join(root, c.importer, "x.go"), "package x\nimport \"example.org/m/"+c.imported+`"`)
		tree, err := Load(root)
		if err != nil {
			t.Fatal(err)
		}
		found := CheckImports(tree, ModuleRules)
		if (c.want == "") != (len(found) == 0) || (len(found) > 0 && !strings.Contains(found[0].Text, c.want)) {
			t.Errorf("%s imports %s: got %v, want %q", c.importer, c.imported, found, c.want)
		}
	}
}

func TestArchitecturePageDrawsThePicture(t *testing.T) {
	var drawn []string
	for line := range strings.Lines(readPage(t, "docs/ARCHITECTURE.md")) {
		drawn = append(drawn, strings.Join(strings.Fields(line), " "))
	}
	for _, p := range []picture{modulePicture, nodePicture} {
		var rows []string
		for _, row := range p {
			rows = append(rows, strings.Join(row, " "))
		}
		if want := strings.Join(rows, "\n"); !strings.Contains(strings.Join(drawn, "\n"), want) {
			t.Errorf("docs/ARCHITECTURE.md lacks this picture:\n%s", want)
		}
	}
}
