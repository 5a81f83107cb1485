package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func TestBackupErrorFitsATerminationMessage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "result")
	var out strings.Builder
	p := command.Program{Name: "conclave", Getenv: func(string) string { return "" }, Stdout: &out, Stderr: &out}
	status := run(t.Context(), p,
		[]string{"backup", "save", t.TempDir(), "--result-file", file, "--consistency", strings.Repeat("<ü", 5000)})
	text, _ := os.ReadFile(file)
	var result admin.BackupResult
	if err := json.Unmarshal(text, &result); err != nil || status != exitUsage ||
		len(text) > 4096 || !strings.HasPrefix(result.Error, "--consistency") {
		t.Errorf("status %d, %v, %d bytes: %.100s", status, err, len(text), text)
	}
}
