package frameworks

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	openAPIGenerator = "7.27.0"
	dependencyPlugin = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1"
)

func TestGeneratedClientsReadRestoredStore(t *testing.T) {
	tier.Release(t)
	harness.ExternalProgram(t, "Debian: maven", "mvn", "--version")
	generator := install(t, "openapi-generator-"+openAPIGenerator, func(dir string) []string {
		return []string{"mvn", "--quiet", "--batch-mode", dependencyPlugin + ":copy", "-DoutputDirectory=" + dir,
			"-Dartifact=org.openapitools:openapi-generator-cli:" + openAPIGenerator}
	})
	endpoint, want := startRestoredStore(t)
	for language, read := range map[string]func(t *testing.T, dir, endpoint string) string{
		"go": readWithGo, "python": readWithPython,
	} {
		t.Run(language, func(t *testing.T) {
			dir := t.TempDir()
			output(t, dir, "java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(generator, "*"),
				"org.openapitools.codegen.OpenAPIGenerator", "generate",
				"--model-name-mappings", "NewRelease=ReleaseRequest",
				"--generator-name", language, "--input-spec", endpoint+"/openapi.json")
			got := read(t, dir, endpoint)
			if got != want {
				t.Errorf("the client printed\n%swant\n%s", got, want)
			}
		})
	}
}

// startRestoredStore writes a key before a backup and after its restore. It returns what each client must print.
func startRestoredStore(t *testing.T) (endpoint, want string) {
	dir := t.TempDir()
	token := filepath.Join(dir, "token")
	check(t, os.WriteFile(token, []byte("admin-0123456789abcdef"), 0o600))
	conclave := func(args ...string) string {
		line := append([]string{harness.Program(t, "conclave"), "--admin-token-file", token}, args...)
		return strings.TrimSpace(output(t, dir, line...))
	}
	original, ops := startNodeFrom(t, "", "--admin-token-file", token)
	before := conclave("put", "pay", "db/url", "--value", "old", "--endpoint", original)
	conclave("settings", "set", "--history-age", "720h", "--endpoint", original)
	conclave("backup", "save", "backup.gz", "--ops", ops)

	endpoint, _ = startNodeFrom(t, filepath.Join(dir, "backup.gz"), "--admin-token-file", token)
	after, err := strconv.ParseInt(conclave("put", "pay", "db/url", "--value", "new", "--endpoint", endpoint), 10, 64)
	if err != nil || after <= math.MaxInt32 {
		t.Fatalf("put after the restore = %d, %v; want a revision beyond 32 bits", after, err)
	}
	const lines = "key %[1]d new\nlisted %[1]d db/url\nversion %[1]d new\nversion %[2]s old\nage 2592000000\n"
	return endpoint, fmt.Sprintf(lines, after, before)
}

func readWithGo(t *testing.T, dir, endpoint string) string {
	return output(t, dir, "go", "run", "-mod=mod", absolute(t, "testdata", "openapi", "read.go"), endpoint)
}

func readWithPython(t *testing.T, dir, endpoint string) string {
	pip := harness.ExternalProgram(t, "Debian: python3-pip", "pip", "--version")
	output(t, dir, pip, "install", "--quiet", "--disable-pip-version-check", "--target", "lib", "-r", "requirements.txt")
	return output(t, dir, "env", "PYTHONPATH=.:lib", "python3", absolute(t, "testdata", "openapi", "read.py"), endpoint)
}
