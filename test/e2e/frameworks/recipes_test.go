package frameworks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// start runs a program until the test ends.
func start(t *testing.T, dir string, line ...string) *harness.Process {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), quiet...)
	p := harness.Start(t, cmd)
	t.Cleanup(func() { p.Stop(t, syscall.SIGTERM) }) // This lets an agent stop its program.
	return p
}

func startNode(t *testing.T) (endpoint string) {
	endpoint, _ = startNodeFrom(t, "")
	return endpoint
}

// startNodeFrom starts a cluster of one, which is restored from backupFile unless that is empty. It returns the URLs
// of the client port and the operations port.
func startNodeFrom(t *testing.T, backupFile string, flags ...string) (endpoint, ops string) {
	n := harness.NewNodes(t, harness.Program(t, "node"), 1, flags...)[0]
	if backupFile != "" {
		output(t, "", n.Program, "restore", backupFile, "--name", n.Name, "--data-dir", n.Dir, "--address", n.Peer)
	}
	harness.StartAll(n)
	return "http://" + n.HTTP, "http://" + n.Ops
}

// Each application starts from its recipe in docs/use/recipes.md, and takes a change.
func TestRealRecipes(t *testing.T) {
	tier.Release(t)
	manual, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "use", "recipes.md"))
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
			var agent *harness.Process
			for _, pool := range []string{"32", "64"} {
				writeFiles(t, sources, c.base, file{c.overlay.Name, strings.Replace(c.overlay.Text, "32", pool, 1)})
				output(t, "", append(conclave, "import", "shop", sources, "--prefix", "app/")...)
				if agent == nil {
					agent = start(t, home, append(append(conclave, strings.Fields("agent shop "+c.recipe)...), program...)...)
				}
				harness.AwaitWithin(t, "the application has the pool "+pool, 3*time.Minute, func() error {
					if text := agent.Output(); !strings.Contains(text, "started with Hello and "+pool) {
						return fmt.Errorf("its output is:\n%s", text)
					}
					return nil
				})
			}
			t.Logf("EVIDENCE %s: started from the recipe, and took a change", t.Name())
		})
	}
}
