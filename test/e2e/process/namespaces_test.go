//go:build linux

package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// insideEnv is set in a test that runs in namespaces of its own.
const insideEnv = "CONCLAVE_E2E_INSIDE"

// insideOwnNetwork reruns the calling test in new network and mount namespaces. See insideNamespaces.
func insideOwnNetwork(t *testing.T) bool {
	t.Helper()
	return insideNamespaces(t, "a network to cut", syscall.CLONE_NEWNET|syscall.CLONE_NEWNS,
		map[string]string{"ip": "iproute2", "nsenter": "util-linux", "mount": "mount"})
}

// insideOwnMounts reruns the calling test in a new mount namespace, after building the overlay builds that it
// needs. See insideNamespaces.
func insideOwnMounts(t *testing.T, programs map[string]string, builds ...*overlayBuild) bool {
	t.Helper()
	return insideNamespaces(t, "a file system to break", syscall.CLONE_NEWNS, programs, builds...)
}

// insideNamespaces reruns the calling test as a child process in new namespaces. They end with the child, so no
// network or mount stays on the machine.
//
// In the child, it returns true. In the parent, it adopts the child's result and returns false, and the test
// should then return. programs maps each program that the test needs to its Debian package. Without root,
// namespaces or one of the programs, it calls tier.Missing.
func insideNamespaces(
	t *testing.T, what string, namespaces uintptr, programs map[string]string, builds ...*overlayBuild,
) bool {
	t.Helper()
	if os.Getenv(insideEnv) != "" {
		// Keep later mounts from propagating to the parent's namespace.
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
	for _, a := range builds {
		again.Env = append(again.Env, overlayDirEnv+"="+filepath.Dir(overlayBinary(t, a)))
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
