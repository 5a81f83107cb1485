//go:build linux

package dist

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These programs print the pool size that they read.
const (
	pythonProgram = `from conclave_reader import ConfigReader
reader = ConfigReader("pay", "live", "app.yaml", lambda config: print(config["pool-size"]))
reader.start()
reader.wait_ready(60)`
	nodeProgram = `import { ConfigReader } from 'conclave-reader';
const reader = new ConfigReader('pay', 'live', 'app.yaml', (config) => console.log(config['pool-size']));
reader.start();
await reader.waitReady(60_000);`
)

// versionIn returns the field "version" of a YAML or JSON file in the checkout.
func versionIn(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, file))
	match := regexp.MustCompile(`(?m)^[ "]*version"?: "?([^"\n]+)`).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no version: %v", file, err)
	}
	return string(match[1])
}

func TestReaderPackagesHaveTheChartsVersion(t *testing.T) {
	got := versionIn(t, "examples/package.json")
	want := versionIn(t, "charts/conclave/Chart.yaml")
	if got != want {
		t.Errorf("examples/package.json has the version %s, want %s", got, want)
	}
}

func TestReaderPackagesReadAValue(t *testing.T) {
	tier.Long(t)
	needCheckout(t)
	tier.Program(t, "npm", "Debian: npm")
	tier.Program(t, "mypy", "Debian: mypy")
	useOfflineInstallers(t)
	startChannel(t)
	root := run(t, checkout, "pwd")
	dist := t.TempDir()
	run(t, checkout, "env", "DIST="+dist, "VERSION=v9.8.7", "tools/dist.sh", "readers")
	sourceVersion := versionIn(t, "examples/package.json")

	for source, version := range map[string]string{
		dist + "/conclave_reader-9.8.7-py3-none-any.whl": "9.8.7",
		root + "/examples": sourceVersion,
		"git+file://" + root + "#subdirectory=examples": sourceVersion,
	} {
		app := t.TempDir()
		run(t, app, "pip", "install", source)
		const printVersion = "from importlib.metadata import version; print(version('conclave-reader'))"
		checkOutput(t, version, app, "python3", "-c", printVersion)
		checkOutput(t, "8", app, "python3", "-c", pythonProgram)
		// mypy refuses to import a package without types.
		run(t, dist, "mypy", "--strict", "--python-executable", "python3", "-c", pythonProgram)
		run(t, app, "pip", "uninstall", "--yes", "conclave-reader")
	}
	for row, version := range map[string]string{"An archive": "9.8.7", "A clone": sourceVersion} {
		app := t.TempDir()
		run(t, app, "ln", "-s", root, "CLONE")
		run(t, app, "cp", dist+"/conclave-reader-9.8.7.tgz", "conclave-reader-VERSION.tgz")
		run(t, app, "npm", "init", "--yes")
		run(t, app, "sh", "-c", npmCommand(t, row))
		// An image's build has the application's files, but not the clone.
		run(t, app, "rm", "CLONE")
		run(t, app, "npm", "ci")
		checkOutput(t, "8", app, "node", "--input-type=module", "--eval", nodeProgram)
		installed := filepath.Join(app, "node_modules", "conclave-reader")
		checkOutput(t, version, installed, "node", "--print", "require('./package.json').version")
		run(t, installed, "grep", "class ConfigReader", "reader.d.mts")
	}

	run(t, checkout, "env", "DIST="+dist, "VERSION=v1.2.3-4-gabc-dirty", "tools/dist.sh", "readers")
	untagged := sourceVersion + "+v1.2.3.4.gabc.dirty"
	run(t, dist, "ls", "conclave_reader-"+untagged+"-py3-none-any.whl", "conclave-reader-"+untagged+".tgz")

	run(t, checkout, "env", "DIST="+dist, "VERSION="+sourceVersion+"-gabc", "tools/dist.sh", "readers")
	run(t, dist, "ls", "conclave-reader-"+sourceVersion+"+gabc.tgz")
}

// npmCommand returns the command in a row of the table of examples/README.md.
func npmCommand(t *testing.T, row string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, "examples/README.md"))
	match := regexp.MustCompile(`(?m)^\| ` + row + " .*`(npm [^`]+)`").FindSubmatch(text)
	if match == nil {
		t.Fatalf("examples/README.md has no npm command for %q: %v", row, err)
	}
	return string(match[1])
}

func checkOutput(t *testing.T, want, dir, program string, args ...string) {
	t.Helper()
	got := run(t, dir, program, args...)
	if got != want {
		t.Errorf("%s %q prints %q, want %q", program, args, got, want)
	}
}

// useOfflineInstallers puts a new virtual environment into the PATH, and keeps pip and npm from their registries.
func useOfflineInstallers(t *testing.T) {
	python := harness.ExternalProgram(t, "Debian: python3-hatchling python3-venv",
		"/usr/bin/python3", "-c", "import ensurepip, hatchling")
	venv := t.TempDir()
	run(t, venv, python, "-m", "venv", "--system-site-packages", venv)
	t.Setenv("PATH", venv+"/bin:"+os.Getenv("PATH"))
	t.Setenv("PIP_NO_INDEX", "1")
	t.Setenv("PIP_NO_BUILD_ISOLATION", "0") // pip inverts this variable: 0 builds with the installed hatchling.
	t.Setenv("PIP_DISABLE_PIP_VERSION_CHECK", "1")
	t.Setenv("npm_config_offline", "true")
	t.Setenv("npm_config_audit", "false")
	t.Setenv("npm_config_update_notifier", "false")
}

// startChannel starts a cluster whose channel has the pool size 8, and sets CONCLAVE_ENDPOINT.
func startChannel(t *testing.T) {
	bin := t.TempDir()
	run(t, checkout, "go", "build", "-o", bin, "./cmd/node", "./cmd/conclave")
	t.Setenv("CONCLAVE_ENDPOINT", fmt.Sprint("http://127.0.0.1:", startCluster(t, bin)))
	run(t, bin, "./conclave", "put", "pay", "base/app.yaml", "--value", "pool-size: 8")
	run(t, bin, "./conclave", "channel", "set", "pay", "live", "--layer", "base/")
	run(t, bin, "./conclave", "rollout", "start", "pay", "live")
}
