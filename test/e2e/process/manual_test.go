//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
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

// needShell ends a test if this machine lacks the programs that run the manual's examples.
func needShell(t *testing.T) {
	t.Helper()
	tier.Program(t, "bash", "Debian: bash")
	tier.Program(t, "curl", "Debian: curl")
	tier.Program(t, "timeout", "Debian: coreutils")
}

// shellIn returns a command that runs a script in a folder, and writes its output to a file there.
// timeout ends the whole process group, even if this test is killed.
func shellIn(dir, output, script string) *exec.Cmd {
	shell := exec.Command("timeout", "-s", "KILL", fmt.Sprint(2*waitTimeout.Seconds()),
		"bash", "-ec", "exec > "+output+" 2>&1\n"+script)
	shell.Dir = dir
	shell.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return shell
}

// runExamples runs a command of shellIn whose output goes to the file "output", and returns that output.
func runExamples(t *testing.T, shell *exec.Cmd) string {
	t.Helper()
	mustSucceed(t, shell.Start())
	if err := shell.Wait(); err != nil {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // The nodes may be gone already.
		t.Errorf("the examples failed: %v", err)
	}
	output, err := os.ReadFile(filepath.Join(shell.Dir, "output"))
	mustSucceed(t, err)
	t.Logf("output:\n%s", output)
	return string(output)
}

// TestExamplesOfTheNodesPageRun forms a cluster, adds a member and replaces it. The cluster then stores a key.
func TestExamplesOfTheNodesPageRun(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	needShell(t)
	dir, host := t.TempDir(), harness.RandomLoopback()
	mustSucceed(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	mustSucceed(t, os.Symlink(buildCLI(t), filepath.Join(dir, "bin", "conclave")))
	mustSucceed(t, os.Symlink(nodeBinary(t), filepath.Join(dir, "bin", "node")))
	const useAndStop = `curl -fsS -X PUT -d Hello http://127.0.0.1:8400/v1/kv/shop/greeting
curl -fsS http://127.0.0.1:8410/v1/kv/shop/greeting
kill $(jobs -p); wait`
	script := strings.Join(shellExamples(t, "../../../docs/operate/nodes.md"), "") + useAndStop
	shell := shellIn(dir, "output", strings.ReplaceAll(script, "127.0.0.1", host))
	shell.Env = append(shell.Env, "CONCLAVE_ENDPOINT=http://"+host+":8400")
	if output := runExamples(t, shell); !strings.HasSuffix(output, "\nHello") {
		t.Error("the output doesn't end with the stored value")
	}
}

// readmeBlocks returns the README's sh blocks by their first word. Each has a test:
//
//	make run, curl        TestTheReadmeRunsOnThisMachine
//	make deploy, kubectl  the row "follow the README" of TestKube
func readmeBlocks(t *testing.T) map[string]string {
	t.Helper()
	blocks := make(map[string]string)
	var words []string
	for _, block := range shellExamples(t, "../../../README.md") {
		word, _, _ := strings.Cut(block, " ")
		if strings.HasPrefix(block, "make deploy ") {
			word = "make deploy"
		}
		blocks[word] = block
		words = append(words, word)
	}
	if tested := []string{"make", "curl", "make deploy", "kubectl"}; !slices.Equal(words, tested) {
		t.Fatalf("the README's sh blocks start with %q, but tests run those with %q", words, tested)
	}
	return blocks
}

// TestTheReadmeRunsOnThisMachine types make run into one terminal, and the curl commands into another.
// Only the ports differ from the README's.
func TestTheReadmeRunsOnThisMachine(t *testing.T) {
	runInParallel(t)
	needShell(t)
	tier.Program(t, "make", "Debian: make")
	blocks, port := readmeBlocks(t), harness.Ports(t, harness.DevPorts)
	dir := linkRepository(t, port)
	ports := strings.NewReplacer(":8400", fmt.Sprint(":", port), ":8410", fmt.Sprint(":", port+10))

	// The second command is make test, which runs this test.
	makeRun, makeTest, _ := strings.Cut(blocks["make"], "\n")
	if !strings.HasPrefix(makeRun, "make run ") || !strings.HasPrefix(makeTest, "make test ") {
		t.Fatalf("want make run and make test, but the README has:\n%s", blocks["make"])
	}
	// --old-file keeps make from building the node again.
	nodes := shellIn(dir, "greeting", `make() { command make --old-file=bin/node "$@"; }`+"\n"+makeRun)
	nodes.Env = append(nodes.Env, "HOME="+os.Getenv("HOME"))
	mustSucceed(t, nodes.Start())
	defer func() {
		_ = syscall.Kill(-nodes.Process.Pid, syscall.SIGKILL)
		_ = nodes.Wait() // It reports the kill.
	}()
	console := ports.Replace(regexp.MustCompile(`http://\S+/console/`).FindString(makeRun))
	await(t, "make run to name the README's console", func() error {
		greeting, _ := os.ReadFile(filepath.Join(dir, "greeting"))
		if console == "" || !strings.Contains(string(greeting), console) {
			return fmt.Errorf("want %q, but the terminal shows:\n%s", console, greeting)
		}
		return nil
	})

	script := "curl -fsS -o /dev/null " + console + "\n" + ports.Replace(blocks["curl"])
	output := runExamples(t, shellIn(dir, "output", script))
	if output != "Hello" {
		t.Errorf("the README's commands print %q, want Hello", output)
	}
}

// linkRepository returns a folder of links to the repository's files. It has no data
// yet, and its bin/node listens from another first port on.
func linkRepository(t *testing.T, port int) string {
	t.Helper()
	root, err := filepath.Abs("../../..")
	mustSucceed(t, err)
	entries, err := os.ReadDir(root)
	mustSucceed(t, err)
	dir := t.TempDir()
	for _, entry := range entries {
		name := entry.Name()
		if !slices.Contains([]string{".git", "bin", "data", "greeting", "output"}, name) {
			mustSucceed(t, os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)))
		}
	}
	mustSucceed(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	mustSucceed(t, os.Symlink(nodeBinary(t), filepath.Join(dir, "bin", "built-node")))
	wrapper := fmt.Sprintf("#!/bin/sh\nexec bin/built-node \"$@\" --base-port %d\n", port)
	mustSucceed(t, os.WriteFile(filepath.Join(dir, "bin", "node"), []byte(wrapper), 0o755))
	return dir
}
