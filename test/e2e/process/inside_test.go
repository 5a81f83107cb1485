//go:build linux

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/tier"
)

// insideEnv is set in a test that runs in namespaces of its own.
const insideEnv = "CONCLAVE_E2E_INSIDE"

// insideOwnNetwork runs the calling test once more, in a network and a mount
// namespace of its own. See inside.
func insideOwnNetwork(t *testing.T) bool {
	t.Helper()
	return inside(t, "a network to cut", syscall.CLONE_NEWNET|syscall.CLONE_NEWNS,
		map[string]string{"ip": "iproute2", "nsenter": "util-linux", "mount": "mount"})
}

// insideOwnMounts runs the calling test once more, in a mount namespace of its
// own, with the altered nodes that it needs. See inside.
func insideOwnMounts(t *testing.T, programs map[string]string, altered ...*alteration) bool {
	t.Helper()
	return inside(t, "a file system to break", syscall.CLONE_NEWNS, programs, altered...)
}

// inside runs the calling test once more, as a process of its own in namespaces
// of its own, which end with it: whatever happens, no network and no mount of it
// stays on the machine. It returns true inside; outside it returns false when the
// other has ended, and the test is over. It calls tier.Missing where that can't be:
// programs names what it needs, and the Debian package of each.
func inside(t *testing.T, what string, namespaces uintptr, programs map[string]string, altered ...*alteration) bool {
	t.Helper()
	if os.Getenv(insideEnv) != "" {
		// What is mounted from here on is to be seen in here alone.
		run(t, "mount", "--make-rprivate", "/")
		return true
	}
	if os.Geteuid() != 0 {
		tier.Missing(t, "needs root to make %s", what)
	}
	for program, from := range programs {
		tier.Program(t, program, "Debian: "+from)
	}
	trial := exec.Command("true")
	trial.SysProcAttr = &syscall.SysProcAttr{Cloneflags: namespaces}
	if out, err := trial.CombinedOutput(); err != nil {
		tier.Missing(t, "this machine gives root no namespaces: %v %s", err, out)
	}
	again := commandOfTest(t.Name())
	again.Env = append(again.Env, insideEnv+"=1", nodeEnv+"="+nodeBinary(t))
	for _, a := range altered {
		again.Env = append(again.Env, alteredEnv+"="+filepath.Dir(alteredNode(t, a)))
	}
	again.SysProcAttr.Cloneflags = namespaces
	adoptResult(t, t.Name(), again)
	return false
}

// run runs a program that has to succeed.
func run(t testing.TB, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v %s", name, strings.Join(args, " "), err, out)
	}
}
