package document_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestVariablesOfTheLoaderAreWarnedOf(t *testing.T) {
	keys := []document.Part{{Key: "gconv/path", Value: []byte("x")}}
	file := []document.Part{{Key: "a.yaml", Value: []byte("glibc: {tunables: x}")}}
	for format, want := range map[document.Format]int{
		document.Env: 1, document.Dotenv: 1, document.EnvFile: 1, document.Properties: 0,
	} {
		fromKeys, err := new(document.Workspace).RenderKeys(keys, document.RenderOptions{Format: format})
		if got := strings.Join(fromKeys.Warnings, ""); err != nil || strings.Count(got, "GCONV_PATH") != want {
			t.Errorf("keys as %s: warnings %q, %v", format, got, err)
		}
		fromFile, err := new(document.Workspace).RenderFile(file, document.FileOptions{Format: format})
		if got := strings.Join(fromFile.Warnings, ""); err != nil || strings.Count(got, "GLIBC_TUNABLES") != want {
			t.Errorf("a file as %s: warnings %q, %v", format, got, err)
		}
	}
}
