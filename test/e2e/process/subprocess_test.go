//go:build linux

package process

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// commandOfTest returns a command that runs one test or subtest of this package in a process
// of its own. It has this run's flags and environment, and so its tier and strictness.
func commandOfTest(name string) *exec.Cmd {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
	args := []string{"-test.run", pattern, "-test.v", "-test.timeout", flag.Lookup("test.timeout").Value.String()}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.short" {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = os.Environ()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// adoptResult runs the command of the named test, and gives t the same result.
// A skip keeps its reason.
func adoptResult(t *testing.T, name string, cmd *exec.Cmd) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	t.Logf("in a process of its own:\n%s", out)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if strings.Contains(string(out), "--- SKIP: ") {
		tier.Missing(t, "%s", lastMessage(string(out)))
	}
	if !strings.Contains(string(out), "--- PASS: "+name+" ") {
		t.Fatalf("%s didn't run", name)
	}
}

// loggedMessage matches one message in the output of go test -v. Its later lines are indented further.
var loggedMessage = regexp.MustCompile(`(?m)^ {4}\S+\.go:\d+: (.*(?:\n {8}.*)*)`)

// lastMessage returns the last message in the output of go test -v, on one line.
func lastMessage(output string) string {
	messages := loggedMessage.FindAllStringSubmatch(output, -1)
	if len(messages) == 0 {
		return "skipped without a reason"
	}
	return strings.Join(strings.Fields(messages[len(messages)-1][1]), " ")
}

// depthEnv holds one letter for each process above this one in TestASkipInAnotherProcessKeepsItsReason.
const depthEnv = "CONCLAVE_E2E_DEPTH"

// The test runs itself twice more. The innermost process lacks something, the middle one
// adopts that result, and the outermost reads what the middle one reports.
func TestASkipInAnotherProcessKeepsItsReason(t *testing.T) {
	depth := os.Getenv(depthEnv)
	deeper := func(env ...string) *exec.Cmd {
		cmd := commandOfTest(t.Name())
		cmd.Env = append(cmd.Env, depthEnv+"="+depth+"x")
		cmd.Env = append(cmd.Env, env...)
		return cmd
	}
	switch depth {
	case "xx":
		t.Log("an earlier message")
		tier.Missing(t, "needs a disk\nin the tier %s", os.Getenv(tier.Variable))
	case "x":
		adoptResult(t, t.Name(), deeper())
	default:
		out, err := deeper(tier.Variable+"=ci", tier.StrictVariable+"=").CombinedOutput()
		skipped := strings.Contains(string(out), "\n--- SKIP: "+t.Name())
		if err != nil || !skipped || lastMessage(string(out)) != "needs a disk in the tier ci" {
			t.Errorf("want a skip with the innermost reason, got %v:\n%s", err, out)
		}
		out, err = deeper(tier.StrictVariable + "=1").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "allows no skip") {
			t.Errorf("want a failure of the strict run, got %v:\n%s", err, out)
		}
	}
}
