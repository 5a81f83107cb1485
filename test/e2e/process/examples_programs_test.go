//go:build linux

package process

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const examplesDir = "../../../examples/"

// exampleProgram is a command that runs an example.
type exampleProgram struct {
	language string
	command  []string
}

// The scenes add one of these statements to the start of a server's apply, which stands for the user's code. The
// readers stay unchanged. The statement consults the file DATABASE: apply waits while it says "slow", fails if it
// says "down", and throws the worst that the language has if it says "fatal".
const (
	pythonHook = `
    import pathlib, sys, time
    database = pathlib.Path(os.environ["DATABASE"])
    while database.read_text() == "slow": time.sleep(0.1)
    if database.read_text() == "down": raise OSError("no database")
    if database.read_text() == "fatal": sys.exit("fatal")`
	nodeHook = `
  const database = () => readFileSync(process.env.DATABASE, 'utf8');
  while (database() === 'slow') await new Promise((resolve) => setTimeout(resolve, 100));
  if (database() === 'down') throw new Error('no database');
  if (database() === 'fatal') throw Object.create(null);`
	javaHook = `
        var database = java.nio.file.Path.of(System.getenv("DATABASE"));
        while (java.nio.file.Files.readString(database).equals("slow")) Thread.sleep(100);
        if (java.nio.file.Files.readString(database).equals("down")) throw new IOException("no database");
        if (java.nio.file.Files.readString(database).equals("fatal")) throw new ExceptionInInitializerError("fatal");`
	goHook = `
	database := func() string { text, _ := os.ReadFile(os.Getenv("DATABASE")); return string(text) }
	for database() == "slow" { time.Sleep(100 * time.Millisecond) }
	if database() == "down" { return errors.New("no database") }
	if database() == "fatal" { panic("fatal") }`
)

// interpreters returns the commands that run Python, Node.js and Java.
func interpreters(t *testing.T) (python, node, java []string) {
	python = []string{harness.ExternalProgram(t, "Debian: python3", "python3", "--version")}
	node = []string{harness.ExternalProgram(t, "Debian: nodejs", "node", "--eval", "0")}
	// Running a source file needs the compiler, which a JRE lacks.
	jvm := harness.ExternalProgram(t, "Debian: default-jdk-headless", "java", "--describe-module", "jdk.compiler")
	// With these flags, a JVM starts faster, and adds no threads of its own later. The large young generation
	// keeps garbage collections from hiding a leak.
	return python, node, []string{jvm, "-XX:TieredStopAtLevel=1", "-XX:CICompilerCount=1", "-XX:+UseSerialGC", "-Xmn128m"}
}

func runBuild(t *testing.T, command ...string) {
	t.Helper()
	build := exec.Command(command[0], command[1:]...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, out)
	}
}

func readExample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(examplesDir + name)
	mustSucceed(t, err)
	return string(text)
}

// withHook returns an example's source, with a hook after its only line that has the anchor.
func withHook(t *testing.T, name, anchor, hook string) string {
	t.Helper()
	return insertAfter(t, readExample(t, name), anchor, hook)
}

func insertAfter(t *testing.T, text, anchor, hook string) string {
	t.Helper()
	if got := strings.Count(text, anchor); got != 1 {
		t.Fatalf("the example has %q %d times, want 1", anchor, got)
	}
	return strings.Replace(text, anchor, anchor+hook, 1)
}

// buildWithReaders writes files next to copies of the three readers, as a user does, and compiles the file
// ConfigServer.java. It returns the directory, with a final slash.
func buildWithReaders(t *testing.T, files map[string]string) string {
	_, _, java := interpreters(t)
	dir := t.TempDir() + "/"
	for _, reader := range []string{"reader.py", "reader.mjs", "ConfigReader.java"} {
		files[reader] = readExample(t, reader)
	}
	for name, text := range files {
		mustSucceed(t, os.WriteFile(dir+name, []byte(text), 0o600))
	}
	compiler := []string{"--module", "jdk.compiler/com.sun.tools.javac.Main", "-d", dir}
	runBuild(t, slices.Concat(java, compiler, []string{dir + "ConfigReader.java", dir + "ConfigServer.java"})...)
	return dir
}

// buildApps builds a main program for each of the three readers.
func buildApps(t *testing.T, pythonMain, nodeMain, javaMain string) []exampleProgram {
	python, node, java := interpreters(t)
	files := map[string]string{"app.py": pythonMain, "app.mjs": nodeMain, "ConfigServer.java": javaMain}
	dir := buildWithReaders(t, files)
	return []exampleProgram{
		{"python", append(python, dir+"app.py")},
		{"node", append(node, dir+"app.mjs")},
		{"java", append(java, "-cp", dir, "examples.ConfigServer")},
	}
}

// buildServers builds the four servers, each with its hook.
func buildServers(t *testing.T) []exampleProgram {
	servers := buildApps(t,
		withHook(t, "server.py", "global pool_size", pythonHook),
		"import { readFileSync } from 'node:fs';\n"+withHook(t, "server.mjs", "function apply(config) {", nodeHook),
		withHook(t, "ConfigServer.java", "apply(Properties config) throws Exception {", javaHook))

	dir := t.TempDir() + "/"
	original, err := filepath.Abs(examplesDir + "go/server/main.go")
	mustSucceed(t, err)
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{original: dir + "main.go"}})
	mustSucceed(t, err)
	mustSucceed(t, os.WriteFile(dir+"overlay.json", overlay, 0o600))
	source := withHook(t, "go/server/main.go", "func apply(document []byte) error {", goHook)
	mustSucceed(t, os.WriteFile(dir+"main.go", []byte(source), 0o600))
	runBuild(t, "go", "build", "-buildvcs=false", "-overlay", dir+"overlay.json", "-o", dir+"app", examplesDir+"go/server")
	return append(servers, exampleProgram{"go", []string{dir + "app"}})
}

// TestExampleCommands runs the readers as programs of their own, as examples/README.md does.
func TestExampleCommands(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	python, node, java := interpreters(t)
	dir := t.TempDir() + "/"
	runBuild(t, "go", "build", "-buildvcs=false", "-o", dir+"reader", examplesDir+"go")
	// The files of a ConfigMap are symbolic links.
	target, err := filepath.Abs(examplesDir + "reader.mjs")
	mustSucceed(t, err)
	mustSucceed(t, os.Symlink(target, dir+"reader.mjs"))
	expectCommandsFollowRollouts(t, []exampleProgram{
		{"python", append(python, examplesDir+"reader.py")},
		{"node", append(node, dir+"reader.mjs")},
		{"java", append(java, examplesDir+"ConfigReader.java")},
		{"go", []string{dir + "reader"}},
	})
}

// expectCommandsFollowRollouts requires that reader programs accept good releases, and reject a bad one.
func expectCommandsFollowRollouts(t *testing.T, programs []exampleProgram) {
	f := newExampleFixture(t, 1, programs)
	_, err := f.admin.DeleteChannel(t.Context(), "pay", "live", client.ChannelWriteOptions{})
	mustSucceed(t, err)
	_, err = f.admin.SetChannel(t.Context(), "pay", "live", client.ChannelPolicy{Prefix: "app/"},
		client.ChannelWriteOptions{})
	mustSucceed(t, err)

	for _, step := range []struct {
		size, output string
		state        client.ReaderState
	}{
		{"8", "pool size is 8\n", client.ReaderAccepted},
		{"0", "pool-size must be a positive integer", client.ReaderRejected},
		{"9", "pool size is 9\n", client.ReaderAccepted},
	} {
		f.write("app/pool-size", "application/json", step.size)
		_, err = f.admin.StartRollout(t.Context(), "pay", "live", client.StartOptions{Now: true})
		mustSucceed(t, err)
		if f.pods == nil {
			f.startPods()
		}
		f.awaitLogged(f.pods, step.output, 1)
		f.awaitState(f.pods, step.state)
	}
	f.stopPods(f.pods)
}

// These programs print the field "name" of the file FILE in hexadecimal UTF-8, which no locale changes. They return
// from main without a call of stop.
const (
	pythonScript = `import os, signal
from reader import ConfigReader
reader = ConfigReader("pay", "live", os.environ["FILE"], lambda config: print(config["name"].encode().hex()))
reader.start()
assert reader.wait_ready(120)
assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL`
	nodeScript = `import assert from 'node:assert';
import { ConfigReader } from './reader.mjs';
const print = (config) => console.log(Buffer.from(config.name).toString('hex'));
const reader = new ConfigReader('pay', 'live', process.env.FILE, print);
reader.start();
assert(await reader.waitReady(120_000));
assert.equal(process.listenerCount('SIGTERM') + process.listenerCount('SIGINT'), 0);`
	javaScript = `package examples;
class ConfigServer {
    public static void main(String[] args) throws Exception {
        var reader = new ConfigReader("pay", "live", System.getenv("FILE"), config ->
            System.out.println(java.util.HexFormat.of().formatHex(config.getProperty("name").getBytes("UTF-8"))));
        reader.start();
        reader.waitReady(java.time.Duration.ofSeconds(120));
    }
}`
)

// TestExampleReadersInAScript checks that the readers take any kind of file, and keep no process alive.
func TestExampleReadersInAScript(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	f := newExampleFixture(t, 1, buildApps(t, pythonScript, nodeScript, javaScript))
	files := map[string]string{
		"a b&c+d.json":      `{"name": "café"}`,
		"app.toml":          `name = "café"`,
		"latin1.properties": "name=caf\xe9\n",
		"utf8.properties":   "\ufeffname=café\n",
		"utf16.properties":  "\xff\xfen\x00a\x00m\x00e\x00=\x00c\x00a\x00f\x00\xe9\x00",
	}
	for name, content := range files {
		f.write("prod/"+url.PathEscape(name), "text/plain", content)
	}
	conditions := []string{"spring.config.activate.on-profile", "spring.config.activate.onProfile", "spring.profiles"}
	for i, condition := range conditions {
		f.write(fmt.Sprintf("prod/%d.properties", i), "text/plain", "name=a\n#---\n"+condition+"=dev\nname=café\n")
	}
	f.release(2)
	want := hex.EncodeToString([]byte("café")) + "\n"
	for name := range files {
		f.env = []string{"FILE=" + name}
		for _, pod := range f.startPods() {
			if err := f.awaitExit(pod); err != nil || countLogged(pod, want) != 1 {
				t.Errorf("%s read %s, printed %q and ended with %v; want %q and status 0",
					pod.name, name, pod.logSince(0), err, want)
			}
		}
	}

	// A reader that names no profile must not get the values of one.
	for i := range conditions {
		f.env = []string{fmt.Sprintf("FILE=%d.properties", i)}
		pods := f.startPods()
		f.awaitLogged(pods, "profile", 1)
		f.checkLogged(pods, want, 0)
	}
}
