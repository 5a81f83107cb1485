//go:build linux

package dist

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

const checkout = "../../.."

func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func needCheckout(t *testing.T) {
	t.Helper()
	tier.Program(t, "git", "Debian: git")
	if _, err := os.Stat(filepath.Join(checkout, ".git")); err != nil {
		tier.Missing(t, "needs a git checkout")
	}
}

func TestTheArchiveRunsACluster(t *testing.T) {
	tier.Long(t)
	needCheckout(t)
	dir, name := t.TempDir(), "conclave-v9.8.7-linux-"+runtime.GOARCH
	run(t, checkout, "env", "DIST="+dir, "VERSION=v9.8.7", "PLATFORMS=linux/"+runtime.GOARCH,
		"tools/dist.sh", "archives", "checksums")
	if got := run(t, dir, "sha256sum", "--check", "SHA256SUMS"); got != name+".tar.gz: OK" {
		t.Errorf("sha256sum: %s", got)
	}
	run(t, dir, "tar", "-xzf", name+".tar.gz")
	writeAndRead(t, filepath.Join(dir, name), "v9.8.7")
	run(t, filepath.Join(dir, name), "grep", "postrenderer/v1", "config/helm-plugin/conclave/plugin.yaml")
	if got := run(t, filepath.Join(dir, name), "./kubectl-conclave",
		"--help"); !strings.Contains(got, "kubectl conclave [command]") {
		t.Errorf("the plugin prints %s", got)
	}
}

func TestGoInstallFromACloneRunsACluster(t *testing.T) {
	tier.Long(t)
	needCheckout(t)
	clone, bin := t.TempDir(), t.TempDir()
	run(t, checkout, "git", "clone", "--quiet", "--no-tags", ".", clone)
	// auto is the default. The flag overrides a GOFLAGS that turns version stamps off.
	run(t, clone, "env", "GOBIN="+bin, "go", "install", "-buildvcs=auto", "./cmd/node", "./cmd/conclave")
	writeAndRead(t, bin, run(t, clone, "git", "rev-parse", "HEAD")[:12])
}

// writeAndRead checks the version of the programs in dir, and uses them there.
func writeAndRead(t *testing.T, dir, version string) {
	for _, program := range []string{"./node", "./conclave"} {
		if got := run(t, dir, program, "--version"); !strings.HasSuffix(got, version) {
			t.Errorf("%s --version prints %q, want %s", program, got, version)
		}
	}
	port := startCluster(t, dir)
	endpoint := func(member int) string { return fmt.Sprintf("--endpoint=http://127.0.0.1:%d", port+10*member) }
	run(t, dir, "./conclave", endpoint(0), "put", "pay", "db/url", "--value", "postgres://db")
	if got := run(t, dir, "./conclave", endpoint(2), "get", "pay", "db/url"); got != "postgres://db" {
		t.Errorf("get prints %q", got)
	}
}

// startCluster runs "node dev" and returns its first port. It tries other ports
// if the node ends before it is ready.
func startCluster(t *testing.T, dir string) int {
	for range 5 {
		port := 10_000 + rand.N(1900)
		node := exec.CommandContext(t.Context(), "./node", "dev",
			fmt.Sprint("--dir=data", port), fmt.Sprint("--base-port=", port))
		node.Dir, node.Stderr, node.SysProcAttr = dir, t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		out, _ := node.StdoutPipe()
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Wait() })
		timeout := time.AfterFunc(time.Minute, func() { node.Process.Kill() })
		// The node prints its first line when all members are ready.
		if ready := bufio.NewScanner(out).Scan(); timeout.Stop() && ready {
			return port
		}
	}
	t.Fatal("node dev didn't start")
	return 0
}
