//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// shellExamples returns the sh blocks of a page.
func shellExamples(t *testing.T, page string) []string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no sh block", page)
	}
	return blocks
}

// TestExamplesOfTheNodesPageAndReadmeRun forms a cluster, adds a member and replaces
// it. Then it runs the README's local example there.
func TestExamplesOfTheNodesPageAndReadmeRun(t *testing.T) {
	sideBySide(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	dir, host := t.TempDir(), loopback()
	mustSucceed(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	mustSucceed(t, os.Symlink(buildCLI(t), filepath.Join(dir, "bin", "conclave")))
	if err := os.Symlink(nodeBinary(t), filepath.Join(dir, "bin", "node")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(dir, "config", "samples"), os.DirFS("../../../config/samples")); err != nil {
		t.Fatal(err)
	}
	// A schema attaches only if the README stores its files with a YAML media type.
	const checkTypes = `for layer in base prod; do
  [ "$(curl -fsS -o /dev/null -w '%{content_type}' http://127.0.0.1:8400/v1/kv/shop/$layer/application.yaml)" = application/yaml ]
done
`
	script := "exec > output 2>&1\n" + strings.Join(shellExamples(t, "../../../docs/operate/nodes.md"), "") +
		shellExamples(t, "../../../README.md")[1] + checkTypes + "kill $(jobs -p); wait"

	// timeout ends the whole process group, even if this test is killed.
	shell := exec.Command("timeout", "-s", "KILL", fmt.Sprint(2*patience.Seconds()), "bash", "-ec", strings.ReplaceAll(script, "127.0.0.1", host))
	shell.Dir = dir
	shell.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir, "CONCLAVE_ENDPOINT=http://" + host + ":8400"}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	if err := shell.Wait(); err != nil {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // The nodes may be gone already.
		t.Errorf("the examples failed: %v", err)
	}
	output, err := os.ReadFile(filepath.Join(dir, "output"))
	t.Logf("output:\n%s", output)
	if err != nil || !strings.HasSuffix(string(output), "greeting: Hello\ndb:\n  host: db.prod\n  pool: 32\n") {
		t.Errorf("the output doesn't end with the merge of the README's files (%v)", err)
	}
}
