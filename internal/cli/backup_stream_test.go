package cli

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/cli/members"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/config"
)

// serveBackup starts an operations port that answers every request with file.
func serveBackup(t *testing.T, file []byte) (url string, requests *atomic.Int64) {
	requests = new(atomic.Int64)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", admin.BackupType)
		_, _ = w.Write(file)
	}))
	t.Cleanup(server.Close)
	return server.URL, requests
}

func TestBackupPassesThroughPipes(t *testing.T) {
	g := newAPIFixture(t)
	var file bytes.Buffer
	header := backup.Header{
		ClusterID: strings.Repeat("1", 32), FeatureLevel: 1, Revision: config.NewState().View().Revision,
	}
	g.check(backup.Write(&file, header, config.NewState().Snapshot()))
	g.env["CONCLAVE_OPS"], _ = serveBackup(t, file.Bytes())
	for _, location := range []string{"-", "/dev/stdout", "- -o json"} {
		saved := g.want("backup save "+location, "", 0, "standard output")
		g.want("backup verify -", saved.out, 0, "standard input is intact")
	}
	g.want("backup save - --keep-days 3", "", exitUsage, "needs a folder")
	g.want("backup restore - pay", "", exitUsage, "--yes")
}

func TestBrokenBackupToAPipeIsNotRetried(t *testing.T) {
	g := newAPIFixture(t)
	content := make([]byte, 2<<20)
	rand.Read(content)
	var file bytes.Buffer
	g.check(backup.Write(&file, backup.Header{ClusterID: strings.Repeat("1", 32)}, bytes.NewReader(content)))
	url, requests := serveBackup(t, file.Bytes()[:file.Len()-10])
	var out, messages bytes.Buffer
	status := run(t.Context(), g.program("", &out, &messages), words("backup save - --ops "+url))
	if status == exitOK || requests.Load() != 1 || !strings.Contains(messages.String(), "discard the incomplete output") {
		t.Errorf("status %d after %d requests: %s", status, requests.Load(), &messages)
	}
}

// The missing token file ends each command before it connects.
func TestEndpointWithoutOpsDoesNotSelectTheLocalNode(t *testing.T) {
	g := newAPIFixture(t)
	g.env = map[string]string{"CONCLAVE_ADMIN_TOKEN_FILE": "missing"}
	for _, command := range []string{"backup save b.gz", "backup bootstrap b.gz", "members list"} {
		g.want(command+" --endpoint https://cfg.example:8443", "", exitUsage, "--ops https://cfg.example:8402")
		g.want(command+" --endpoint http://127.0.0.1:8400", "", exitUsage, "CONCLAVE_ADMIN_TOKEN_FILE: open missing")
	}
	g.env["CONCLAVE_ENDPOINT"] = "https://cfg.example:8443"
	g.want("backup save b.gz", "", exitUsage, "using the operations port "+members.DefaultOps)
}

func TestBackupSaveRefusesATerminal(t *testing.T) {
	g := newAPIFixture(t)
	url, requests := serveBackup(t, nil)
	screen := g.onTerminal("backup save - --retry-for 1ms --ops "+url, "")
	if !strings.Contains(screen, "standard output is a terminal") || requests.Load() != 0 {
		t.Errorf("after %d requests, the screen shows %q", requests.Load(), screen)
	}
}
