//go:build linux

package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
)

// An agentProcess is "conclave agent" for the prefix app/. Its status port is ops.
type agentProcess struct{ *node }

// endpointFlag returns one flag for all the nodes. Of several such flags, only the last would count.
func endpointFlag(nodes []*node) string {
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, "http://"+n.http)
	}
	return "--endpoint=" + strings.Join(endpoints, ",")
}

// newAgent prepares an agent. DIR in --flag=DIR, and $DIR for its children, is a new directory.
func (c *cluster) newAgent(args ...string) agentProcess {
	c.t.Helper()
	program, err := cliBinary()
	mustSucceed(c.t, err)
	host, dir := harness.RandomLoopback(), c.t.TempDir()
	status := harness.AddressOn(c.t, host)
	a := agentProcess{&node{
		t: c.t, name: "agent", program: program, dir: dir, env: []string{"DIR=" + dir},
		log: filepath.Join(c.t.TempDir(), "log"), http: harness.AddressOn(c.t, host), ops: status,
		args: []string{"agent", namespace, "--prefix=app/", "--status", status, "--timeout=1m", "--wait=1m"},
	}}
	a.args = append(a.args, endpointFlag(c.nodes))
	for _, arg := range args {
		a.args = append(a.args, strings.ReplaceAll(arg, "=DIR", "="+dir))
	}
	c.t.Cleanup(func() {
		a.discard()
		if log, _ := os.ReadFile(a.log); c.t.Failed() || strings.Contains(string(log), secretValue) {
			c.t.Errorf("the test failed, or the agent logged a value:\n%s", log)
		}
	})
	return a
}

func (a agentProcess) setWait(wait string) {
	a.args[slices.IndexFunc(a.args, func(arg string) bool { return strings.HasPrefix(arg, "--wait=") })] = "--wait=" + wait
}

func (a agentProcess) path(name string) string { return filepath.Join(a.dir, name) }

func (a agentProcess) read(name string) string {
	text, _ := os.ReadFile(a.path(name))
	return string(text)
}

func (a agentProcess) write(name, text string) {
	a.t.Helper()
	mustSucceed(a.t, os.WriteFile(a.path(name), []byte(text), 0o600))
}

func (a agentProcess) awaitText(what string, read func() string, matches func(got, want string) bool, want string) {
	a.t.Helper()
	await(a.t, what, func() error {
		if got := read(); !matches(got, want) {
			mustSucceed(a.t, a.alive())
			return fmt.Errorf("got %.300q, want %.300q", got, want)
		}
		return nil
	})
}

func (a agentProcess) awaitFile(name, want string) {
	a.t.Helper()
	a.awaitText(name, func() string { return a.read(name) }, func(got, want string) bool { return got == want }, want)
}

func (a agentProcess) awaitPage(address, part string) {
	a.t.Helper()
	a.awaitText(address, func() string { _, body, _ := get("http://" + address); return body }, strings.Contains, part)
}

func (a agentProcess) awaitStatus(part string) {
	a.t.Helper()
	a.awaitPage(a.ops+"/status", part)
}

// expectExit waits for the exit. The code of a killed process is -1.
func (a agentProcess) expectExit(want int) {
	a.t.Helper()
	err := a.wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != want {
		a.t.Fatalf("the agent ended with %v, want code %d", err, want)
	}
}

func (a agentProcess) glob(pattern string) []string {
	names, _ := filepath.Glob(a.path(pattern))
	return names
}

func (a agentProcess) awaitNoLeftovers() {
	a.t.Helper()
	a.awaitText("temporary files", func() string { return fmt.Sprint(a.glob(".*"), a.glob("copy/*.new")) },
		strings.Contains, "[] []")
}

func (c *cluster) mustCall(line, body string) {
	c.t.Helper()
	if a := c.awaitCall(apiCall{line: line, body: body}); !a.served() {
		c.t.Fatalf("%s: %v", line, a)
	}
}

func (c *cluster) setKey(key, value string) {
	c.t.Helper()
	c.mustCall("PUT /v1/kv/"+namespace+"/"+key, value)
}

// needNginx returns the path of nginx. Debian keeps it outside the PATH of ordinary users.
func needNginx(t *testing.T) string {
	t.Helper()
	name := "nginx"
	if _, err := exec.LookPath(name); err != nil {
		name = "/usr/sbin/nginx"
	}
	return harness.ExternalProgram(t, "Debian: nginx", name, "-v")
}

// needStrace returns the path of strace, if it may trace here.
func needStrace(t *testing.T) string {
	t.Helper()
	return harness.ExternalProgram(t, "Debian: strace", "strace", "true")
}

// needUnshare returns a command that runs a program as root of a new user namespace.
// The flags ask for more namespaces.
func needUnshare(t *testing.T, flags ...string) []string {
	t.Helper()
	flags = append([]string{"--map-root-user"}, flags...)
	unshare := harness.ExternalProgram(t, "Debian: util-linux", "unshare", append(flags, "true")...)
	return append([]string{unshare}, flags...)
}
