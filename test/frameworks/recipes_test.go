package frameworks

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/tier"
)

// start runs a program until the test ends, and returns the file with its output.
func start(t *testing.T, dir string, line ...string) string {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), quiet...), log, log
	check(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		cmd.Wait()
		log.Close()
	})
	return log.Name()
}

func startNode(t *testing.T) (endpoint string) {
	endpoint, _ = startNodeFrom(t, "")
	return endpoint
}

// startNodeFrom starts a cluster of one, which is restored from backupFile unless that is empty. It returns the URLs
// of the client port and the operations port.
func startNodeFrom(t *testing.T, backupFile string, flags ...string) (endpoint, ops string) {
	var at [3]string
	var listeners []net.Listener
	for i := range at {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		at[i], listeners = listener.Addr().String(), append(listeners, listener)
	}
	program := harness.Program(t, "node")
	for _, listener := range listeners {
		listener.Close()
	}
	dir := t.TempDir()
	if backupFile != "" {
		output(t, "", program, "restore", backupFile, "--name", "a", "--data-dir", dir, "--address", at[2])
	}
	line := []string{program, "--name", "a", "--data-dir", dir, "--http", at[0],
		"--ops", at[1], "--peer", at[2], "--initial-peers", "a=" + at[2]}
	start(t, "", append(line, flags...)...)
	harness.Until(t, "the node is ready", func() bool {
		reply, err := http.Get("http://" + at[1] + "/readyz")
		return err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK
	})
	return "http://" + at[0], "http://" + at[1]
}

// Each application starts from its recipe in docs/use/recipes.md, and takes a change.
func TestRealRecipes(t *testing.T) {
	tier.Release(t)
	manual, err := os.ReadFile(filepath.Join("..", "..", "docs", "use", "recipes.md"))
	check(t, err)
	for _, c := range []struct {
		name, recipe  string
		base, overlay file
		program       func(*testing.T) []string
	}{
		{"spring", "--prefix app/ --to-dir config --on-change restart --",
			file{"application.yml", "greeting: Hello\ndb.max-pool-size: 8\n"},
			file{"application-prod.yml", "db:\n  maxPoolSize: 32\n"},
			func(t *testing.T) []string {
				return []string{
					"java", "-XX:TieredStopAtLevel=1", "-cp", classPath(t, "spring", spring4),
					absolute(t, "testdata", "spring", "App.java"), "--spring.profiles.active=prod",
				}
			}},
		{"dotnet", "--prefix app/ --to-dir . --on-change restart --",
			file{"appsettings.json", `{"Greeting": "Hello", "Db": {"Pool": 8}}`},
			file{"appsettings.Production.json", `{"db": {"pool": 32}}`}, dotnetProgram},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !strings.Contains(string(manual), "conclave agent shop "+c.recipe) {
				t.Errorf("the manual lacks the recipe %q", c.recipe)
			}
			program, sources, home := c.program(t), t.TempDir(), t.TempDir()
			conclave := []string{harness.Program(t, "conclave"), "--endpoint", startNode(t)}
			if c.name == "dotnet" { // dotnet publish leaves the project's file next to the program.
				writeFiles(t, home, file{c.base.Name, `{"Greeting": "shipped"}`})
			}
			log := ""
			for _, pool := range []string{"32", "64"} {
				writeFiles(t, sources, c.base, file{c.overlay.Name, strings.Replace(c.overlay.Text, "32", pool, 1)})
				output(t, "", append(conclave, "import", "shop", sources, "--prefix", "app/")...)
				if log == "" {
					log = start(t, home, append(append(conclave, strings.Fields("agent shop "+c.recipe)...), program...)...)
				}
				harness.AwaitWithin(t, "the application has the pool "+pool, 3*time.Minute, func() error {
					if text, _ := os.ReadFile(log); !strings.Contains(string(text), "started with Hello and "+pool) {
						return fmt.Errorf("its output is:\n%s", text)
					}
					return nil
				})
			}
			t.Logf("EVIDENCE %s: started from the recipe, and took a change", t.Name())
		})
	}
}
