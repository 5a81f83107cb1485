package cli

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/pkg/config"
)

// serveMemberBackup starts an operations port that sends a member's backup from one day of January 2020.
func serveMemberBackup(t *testing.T, member string, day int) string {
	t.Helper()
	state := config.NewState()
	header := backup.Header{
		ClusterID:    strings.Repeat("1", 32),
		Members:      []string{member},
		Time:         time.Date(2020, time.January, day, 0, 0, 0, 0, time.UTC),
		FeatureLevel: 1,
		Revision:     state.View().Revision,
	}
	var file bytes.Buffer
	if err := backup.Write(&file, header, state.Snapshot()); err != nil {
		t.Fatal(err)
	}
	url, _ := serveBackup(t, file.Bytes())
	return url
}

func TestBackupWarnsOfBothASecondClusterAndRetention(t *testing.T) {
	g := newAPIFixture(t)
	g.want("backup save saved/ --ops "+serveMemberBackup(t, "a", 1), "", exitOK, "")
	files, err := filepath.Glob("saved/*/*.backup.gz")
	if err != nil || len(files) != 1 {
		t.Fatalf("got %v, %v, want one backup", files, err)
	}
	g.check(os.WriteFile(files[0], []byte("corrupt"), 0o600))
	g.want("backup save saved/ --ops "+serveMemberBackup(t, "b", 2), "", exitOK, "two clusters")
	got := g.want("backup save saved/ --keep-days 1 --ops "+serveMemberBackup(t, "a", 9), "", exitOK, "two clusters")
	if !strings.Contains(got.err, "retention reports") {
		t.Errorf("got %q, want the retention warning too", got.err)
	}
}

func TestLocalBackupWarnsIfNoStatusIsReadable(t *testing.T) {
	const warning = "may not have the newest state"
	g := newAPIFixture(t)
	ops := serveMemberBackup(t, "a", 1) + "," + serveMemberBackup(t, "a", 2)
	g.want("backup save first.gz --consistency local --ops "+ops, "", exitOK, warning)

	withStatus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte("{}"))
	}))
	defer withStatus.Close()
	got := g.want("backup save second.gz --consistency local --ops "+ops+","+withStatus.URL, "", exitOK, "saved")
	if strings.Contains(got.err, warning) {
		t.Errorf("got %q, although one status is readable", got.err)
	}
}
