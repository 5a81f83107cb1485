package configsync_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// conclave purge finds the copies by the reasons that the operator writes.
func TestPurgeFindsAnImportedCopy(t *testing.T) {
	tier.Long(t)
	harness.Program(t, "conclave")
	s := newImportFixture(t)
	cart := s.service(s.shop, "cart", "prod/kafka.yaml: 'a: b'")
	s.ownChannel(s.shop, "cart", fastPolicy)
	s.awaitImport(cart, "state:Current")
	s.runProgram(s.shop, "cart", func(string) {})
	leaky := s.sourceRollout().Release
	own, err := s.store.Channel(t.Context(), s.shop, "cart", store.ChannelOptions{})
	must(t, err)
	s.shareMode("v2")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v2 cart/prod/kafka.yaml=a: b")
	eventually(t, "completed", func() string { return string(s.sourceRollout().State) })
	_, err = s.store.DeleteRelease(t.Context(), s.pay, leaky, store.DeleteReleaseOptions{})
	must(t, err)

	token := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("admin-token-of-this-test"), 0o600))
	purge := func(namespace, key string, status int) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(s.bin, "conclave"), "purge", namespace, "--key", key, "--yes")
		cmd.Env = []string{"CONCLAVE_ENDPOINT=http://" + s.address, "CONCLAVE_CLIENT_TOKEN_FILE=" + token}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != status {
			t.Fatalf("purge %s: got %v, want status %d:\n%s", namespace, err, status, out)
		}
		return string(out)
	}
	_, steps, _ := strings.Cut(purge(s.pay, "kafka/prod/kafka.yaml", 1), "\nPurge the copy: ")
	s.equal("the steps", steps, "conclave purge "+s.shop+" --key cart/base/kafka.yaml\n")
	_, err = s.store.DeleteRelease(t.Context(), s.shop, own.Stable, store.DeleteReleaseOptions{})
	must(t, err)
	purge(s.shop, "cart/base/kafka.yaml", 0)
	purge(s.pay, "kafka/prod/kafka.yaml", 0)
}
