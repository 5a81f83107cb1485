//go:build linux

package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// TestTheTutorialWorksAsWritten types each sh block into one shell, as a reader does.
// It waits for the output that the page shows in the text block that follows.
func TestTheTutorialWorksAsWritten(t *testing.T) {
	sideBySide(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	page, err := os.ReadFile("../../../docs/learn/first-program.md")
	mustSucceed(t, err)
	// The cluster of make run, on ports that are free.
	c, dir := newCluster(t, 3, tokenFile(t)...), t.TempDir()
	c.start()
	c.awaitReady()
	ports := strings.NewReplacer("127.0.0.1:8400", c.nodes[0].http, "127.0.0.1:8410", c.nodes[1].http)
	mustSucceed(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	mustSucceed(t, os.Symlink(buildCLI(t), filepath.Join(dir, "bin", "conclave")))

	output, err := os.Create(filepath.Join(dir, "output"))
	mustSucceed(t, err)
	defer output.Close()
	shell := exec.Command("timeout", "-s", "KILL", fmt.Sprint(2*patience.Seconds()), "bash", "-e")
	shell.Dir, shell.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir}
	shell.Stdout, shell.Stderr, shell.SysProcAttr = output, output, &syscall.SysProcAttr{Setpgid: true}
	keyboard, err := shell.StdinPipe()
	mustSucceed(t, err)
	mustSucceed(t, shell.Start())
	defer syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)

	read, shown := 0, 0
	for _, block := range regexp.MustCompile("(?s)```(sh|text)\n(.*?)\n```").FindAllStringSubmatch(string(page), -1) {
		if block[1] == "sh" {
			io.WriteString(keyboard, ports.Replace(block[2])+"\n")
			continue
		}
		shown++
		await(t, "the output "+block[2], func() error {
			text, _ := os.ReadFile(output.Name())
			at := strings.Index(string(text[read:]), block[2])
			if at < 0 {
				return fmt.Errorf("the terminal shows:\n%s", text[read:])
			}
			read += at + len(block[2])
			return nil
		})
	}
	io.WriteString(keyboard, "wait\n")
	keyboard.Close()
	if err := shell.Wait(); err != nil || shown < 5 {
		t.Errorf("the shell ended with %v after %d checked outputs", err, shown)
	}
}
