package kube

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The registries of test/harness/kube, and the login of the private one.
const (
	openRegistry     = "10.99.0.1:5000"
	privateRegistry  = "10.99.0.1:5001"
	registryUser     = "tester"
	registryPassword = "secret"
)

const checkout = "../../.."

// scriptTimeout covers a build of the programs, and the waits in the README's commands.
const scriptTimeout = 20 * time.Minute

// A user pastes the manual's commands into a shell. The user's kubeconfig has a new namespace as its default.
type user struct {
	*fixture
	// dockerConfig is the folder for the user's saved logins.
	dockerConfig string
	env          []string
}

func (s *suite) newUser(t *testing.T, name string) *user {
	if !s.ownKube {
		tier.Missing(t, "needs a registry, which only the Kubernetes in test/harness/kube has")
	}
	u := &user{fixture: s.newFixture(t, name), dockerConfig: t.TempDir()}
	s.run(t, "kubectl", "create", "namespace", u.namespace)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	u.must(os.WriteFile(kubeconfig, []byte(s.run(t, "kubectl", "config", "view", "--minify", "--flatten")), 0o600))
	s.run(t, "kubectl", "--kubeconfig", kubeconfig, "config", "set-context", "--current", "--namespace", u.namespace)
	u.must(os.WriteFile(filepath.Join(u.dockerConfig, "config.json"), []byte("{}"), 0o600))
	u.env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "DOCKER_CONFIG="+u.dockerConfig,
		"SSL_CERT_FILE="+os.Getenv(variableKubeCA), "MAKEFLAGS=", "MAKELEVEL=")
	return u
}

// tryScript runs commands in a folder, and returns all that they print.
func (u *user) tryScript(dir, commands string) (string, error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), scriptTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", commands)
	shell.Dir = dir
	shell.Env = u.env
	shell.WaitDelay = time.Second
	output, err := shell.CombinedOutput()
	u.t.Logf("%s\nprints:\n%s", commands, output)
	return string(output), err
}

func (u *user) mustRun(dir, commands string) string {
	u.t.Helper()
	output, err := u.tryScript(dir, commands)
	u.must(err)
	return output
}

// mustFail checks that commands fail, and print a text.
func (u *user) mustFail(dir, commands, want string) {
	u.t.Helper()
	output, err := u.tryScript(dir, commands)
	if err == nil || !strings.Contains(output, want) {
		u.t.Fatalf("%s ends with %v, want a failure that prints %q", commands, err, want)
	}
}

// expectPulledByDigest checks that the members run an image from a registry, which is named by its digest.
// No test loads an image of that name into the nodes.
func (u *user) expectPulledByDigest(registry string) {
	u.t.Helper()
	want := regexp.MustCompile("^" + regexp.QuoteMeta(registry) + `/conclave:[^@]+@sha256:[0-9a-f]{64}$`)
	got := u.ctl("get", "statefulset/cfg", "--output=jsonpath={.spec.template.spec.containers[0].image}")
	if !want.MatchString(got) {
		u.t.Errorf("the members run %s, want a match of %s", got, want)
	}
}

// shellBlock returns a page's sh block that starts with a prefix.
func shellBlock(t *testing.T, page, prefix string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, page))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```sh\n(" + regexp.QuoteMeta(prefix) + ".*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("%s has no sh block that starts with %s", page, prefix)
	}
	return string(block[1])
}
