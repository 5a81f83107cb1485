//go:build linux

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	// pageExample matches a block of commands, and the block with their output if one follows.
	pageExample = regexp.MustCompile("```sh\n([^`]*)```\n(?:```text\n([^`]*)```)?")
	// transientLine matches the lines that depend on timing: a rollout's progress.
	transientLine = regexp.MustCompile(`(?m)^live-r\d+ step .*\n`)
	// varyingValue matches what differs between two runs: times, token IDs, addresses and revisions.
	varyingValue = regexp.MustCompile(`(?m)[\d-]{10} [\d:]{8}Z|ID \w+|http:\S+|-r\d+|revision \d+|^\d+$`)
)

// The page on git needs an API server, and runs in internal/controller/configsync.
func TestTaskPagesPrintWhatTheyShow(t *testing.T) {
	runInParallel(t)
	pages := []string{"environments", "go-back", "import", "pull-requests", "flags"}
	for _, name := range pages {
		t.Run(name, func(t *testing.T) {
			runInParallel(t)
			followExamples(t, readTaskPage(t, name))
		})
	}
	t.Run("approvals", func(t *testing.T) {
		runInParallel(t)
		_, approvals, _ := strings.Cut(readTaskPage(t, "rollouts"), approvalsHeading)
		followExamples(t, approvals)
	})
}

// approvalsHeading starts the part of the page on rollouts that needs no readers.
const approvalsHeading = "\n## Require approval\n"

func TestRolloutsPagePrintsWhatItShows(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	// The page only says how a good change ends.
	const goodChange = "```sh\n" +
		"sleep 5\n" + // The canary restarts on the stable release.
		": > web-1.log; : > web-2.log\n" +
		"conclave put search app/timeout --value 3 2> /dev/null\n" +
		"conclave rollout start search live --check errors=./no-errors 2> /dev/null\n" +
		"```\n```text\nrevision 12\nlive-r12 completed: every step passed\n```\n"
	checks, _, _ := strings.Cut(readTaskPage(t, "rollouts"), approvalsHeading)
	followExamples(t, checks+goodChange)
}

func readTaskPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/use/" + name + ".md")
	mustSucceed(t, err)
	return string(page)
}

// followExamples runs the commands of a page in one shell, as the admin of a new store. It compares the
// whole output of each block with the page, where the line [...] stands for one or more lines.
func followExamples(t *testing.T, page string) {
	needShell(t)
	examples := pageExample.FindAllStringSubmatch(page, -1)
	if want := strings.Count(page, "```sh\n"); len(examples) != want || want == 0 {
		t.Fatalf("found %d examples, want %d, and at least one", len(examples), want)
	}
	const separator = "end of the example\n"
	script := "exec > output 2>&1\n"
	for _, example := range examples {
		script += example[1] + "echo " + separator
	}

	flags := tokenFile(t)
	c := startCluster(t, 1, flags...)
	// timeout ends the whole process group, even if this test is killed.
	shell := exec.Command("timeout", "-s", "KILL", "10m", "bash", "-ec", script)
	shell.Dir = t.TempDir()
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Env = []string{
		"PATH=" + filepath.Dir(buildCLI(t)) + ":" + os.Getenv("PATH"),
		"CONCLAVE_ENDPOINT=http://" + c.nodes[0].http,
		"CONCLAVE_CLIENT_TOKEN_FILE=" + flags[1],
	}
	outputs := strings.Split(runExamples(t, shell), separator)
	_ = syscall.Kill(-shell.Process.Pid, syscall.SIGTERM) // Only some pages leave agents running.
	if t.Failed() {
		return
	}
	for i, example := range examples {
		got, want := withoutVarying(outputs[i]), withoutVarying(example[2])
		pattern := strings.ReplaceAll(regexp.QuoteMeta(want), regexp.QuoteMeta("[...]\n"), `(.*\n)+`)
		if !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
			t.Errorf("%sprinted:\n%s\nwant:\n%s", example[1], got, want)
		}
	}
}

func withoutVarying(output string) string {
	return strings.TrimSpace(varyingValue.ReplaceAllString(transientLine.ReplaceAllString(output, ""), "..."))
}
