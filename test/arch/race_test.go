package arch

import (
	"go/ast"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// startsGoroutine reports whether a file has a go statement, or calls a Go or AfterFunc method or function.
func startsGoroutine(f *File) (found bool) {
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.GoStmt:
			found = true
		case *ast.SelectorExpr:
			found = found || slices.Contains([]string{"Go", "TryGo", "AfterFunc"}, node.Sel.Name)
		}
		return !found
	})
	return found
}

func TestTheRaceRunCoversEveryPackageThatStartsGoroutines(t *testing.T) {
	tier.Program(t, "make", "Debian: make")
	if _, err := os.Stat("../tiers.mk"); err != nil { // The test cache must see the file.
		t.Fatal(err)
	}
	out, err := exec.Command("make", "--silent", "--no-print-directory", "-C", "../..", "race-packages").Output()
	if err != nil {
		t.Fatal(err)
	}
	raced, concurrent := strings.Fields(string(out)), 0
	for _, f := range load(t).Files {
		shipped := matchesAny([]string{"./api/...", "./cmd/...", "./internal/...", "./pkg/..."}, "./"+f.Dir)
		if !shipped || strings.HasSuffix(f.Path, "_test.go") || !startsGoroutine(f) {
			continue
		}
		if concurrent++; !slices.Contains(raced, "./"+f.Dir) {
			t.Errorf("%s starts a goroutine, but no race run has its package: remove it from NO_GOROUTINES in test/tiers.mk", f.Path)
		}
	}
	if concurrent < 20 {
		t.Errorf("only %d files start goroutines: has the way of starting them changed?", concurrent)
	}
}
