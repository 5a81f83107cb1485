//go:build linux

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The rest of the page needs an API server, and runs in internal/controller/configsync.
func TestEnvironmentsPageByHand(t *testing.T) {
	runInParallel(t)
	needShell(t)
	page, err := os.ReadFile("../../../docs/use/environments.md")
	mustSucceed(t, err)
	byHand, _, _ := strings.Cut(string(page), "\n## From git\n")
	flags := tokenFile(t)
	c := startCluster(t, 1, flags...)
	dir := t.TempDir()

	var printed []byte
	compared := 0
	for _, block := range regexp.MustCompile("(?s)```(sh|text)\n(.*?)```").FindAllStringSubmatch(byHand, -1) {
		language, text := block[1], block[2]
		if language == "text" {
			compared++
			if !strings.HasSuffix(string(printed), text) {
				t.Errorf("got:\n%s\nwant it to end in:\n%s", printed, text)
			}
			continue
		}
		shell := exec.CommandContext(t.Context(), "sh", "-ec", text)
		shell.Dir = dir
		shell.Env = []string{
			"PATH=" + filepath.Dir(buildCLI(t)) + ":" + os.Getenv("PATH"),
			"CONCLAVE_ENDPOINT=http://" + c.nodes[0].http,
			"CONCLAVE_CLIENT_TOKEN_FILE=" + flags[1],
		}
		if printed, err = shell.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", text, err, printed)
		}
	}
	if compared != 3 {
		t.Errorf("compared %d outputs, want 3", compared)
	}
}
