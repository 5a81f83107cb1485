package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
)

func TestBackupProgressRewritesOneLine(t *testing.T) {
	var screen strings.Builder
	now := time.Now()
	m := &meter{out: &screen, now: func() time.Time { return now }}
	m.show("saving", 512, 0)
	m.show("saving", 1024, 0)
	now = now.Add(meterPause)
	m.show("reading", 1<<20, 4<<20)
	m.clear()
	if want := "\rsaving 0.5 KiB\rreading 1.0 MiB of 4.0 MiB (25%)\r" + strings.Repeat(" ", 32) + "\r"; screen.String() != want {
		t.Errorf("got %q, want %q", screen.String(), want)
	}
}

func TestBackupErrorFitsATerminationMessage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "result")
	var out strings.Builder
	p := program{name: "conclave", env: func(string) string { return "" }, out: &out, err: &out}
	status := p.run(t.Context(), []string{"backup", "save", t.TempDir(), "--result-file", file, "--consistency", strings.Repeat("<ü", 5000)})
	text, _ := os.ReadFile(file)
	var result admin.BackupResult
	if err := json.Unmarshal(text, &result); err != nil || status != exitUsage || len(text) > 4096 || !strings.HasPrefix(result.Error, "--consistency") {
		t.Errorf("status %d, %v, %d bytes: %.100s", status, err, len(text), text)
	}
}
