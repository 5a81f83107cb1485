package arch

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// In a user's module, go mod tidy downloads the modules that the tests of each imported package need.
func TestClientTestsNeedOnlySmallModules(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "-test", "-f", "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}",
		"./pkg/client", "./pkg/access", "./internal/system/atomicfile")
	list.Dir = "../.."
	output, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	got := slices.Compact(slices.Sorted(strings.FieldsSeq(string(output))))
	want := []string{"github.com/google/go-cmp", "go.uber.org/goleak"}
	if !slices.Equal(got, want) {
		t.Errorf("the client's tests need the modules %q, want %q; move a test that starts a node to test/client", got, want)
	}
}
