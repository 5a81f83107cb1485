package frameworks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The versions of the readers that the tests install into bin/readers.
const (
	spring3      = "3.5.16"
	spring4      = "4.0.10"
	smallRye     = "3.13.4"
	pythonDotenv = "1.2.4"
	dotnetSDK    = "10.0.100"
)

func absolute(t *testing.T, path ...string) string {
	name, err := filepath.Abs(filepath.Join(path...))
	check(t, err)
	return name
}

// quiet turns off .NET's telemetry and update checks.
var quiet = []string{
	"DOTNET_CLI_TELEMETRY_OPTOUT=1", "DOTNET_NOLOGO=1", "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1",
	"DOTNET_GENERATE_ASPNET_CERTIFICATE=false", "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1",
}

func output(t *testing.T, dir string, line ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	var log strings.Builder
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), quiet...), &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%.3000s\n%.3000s", line, err, out, &log)
	}
	return string(out)
}

// install returns a folder of bin/readers. If it is missing, the command that line returns fills it.
func install(t *testing.T, name string, line func(dir string) []string) string {
	dir := absolute(t, "..", "..", "..", "bin", "readers", name)
	if _, err := os.Stat(dir); err != nil {
		output(t, "", line(dir)...)
	}
	return dir
}

func classPath(t *testing.T, name, version string) string {
	harness.ExternalProgram(t, "Debian: default-jdk-headless", "java", "-version")
	return filepath.Join(install(t, name+"-"+version, func(dir string) []string {
		maven := harness.ExternalProgram(t, "Debian: maven", "mvn", "--version")
		return []string{maven, "--quiet", "--batch-mode", "--file",
			filepath.Join("testdata", name, "pom.xml"), "-Dreader.version=" + version,
			"org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies", "-DoutputDirectory=" + dir}
	}), "*")
}

func runJava(name, version string) func(*testing.T, string, []mergeCase) string {
	return func(t *testing.T, dir string, _ []mergeCase) string {
		return output(t, dir, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath(t, name, version),
			absolute(t, "testdata", name, "Compare.java"))
	}
}

// dotnetProgram builds testdata/dotnet with no package source, and returns the command that runs it.
func dotnetProgram(t *testing.T) []string {
	dotnet := filepath.Join(install(t, "dotnet", func(dir string) []string {
		micromamba := tier.Program(t, "micromamba", "conda-forge: micromamba")
		return []string{
			micromamba, "create", "--yes", "--quiet", "--prefix", dir, "--channel",
			"conda-forge", "dotnet-sdk=" + dotnetSDK, "dotnet-aspnetcore",
		}
	}), "lib", "dotnet", "dotnet")
	source, err := os.ReadFile(filepath.Join("testdata", "dotnet", "Program.cs"))
	check(t, err)
	dir := install(t, "dotnet-app-"+mergeCase{set: set{Mode: string(source)}}.digest(), func(dir string) []string {
		project := t.TempDir()
		check(t, os.CopyFS(project, os.DirFS(filepath.Join("testdata", "dotnet"))))
		return []string{dotnet, "build", project, "--source", project, "--disable-build-servers", "--output", dir}
	})
	return []string{dotnet, filepath.Join(dir, "App.dll")}
}

func runDotnet(t *testing.T, dir string, _ []mergeCase) string {
	return output(t, dir, append(dotnetProgram(t), "compare")...)
}

func runBash(t *testing.T, dir string, _ []mergeCase) string {
	tier.Program(t, "bash", "Debian: bash")
	return output(t, dir, "env", "-i", "HOME=/home/app", "bash", absolute(t, "testdata", "dotenv", "compare.bash"))
}

// pipInstall returns a folder of bin/readers with a package of Python.
func pipInstall(t *testing.T, name, version string) string {
	harness.ExternalProgram(t, "Debian: python3", "python3", "--version")
	return install(t, name+"-"+version, func(dir string) []string {
		pip := harness.ExternalProgram(t, "Debian: python3-pip", "pip", "--version")
		requirement := name + "==" + version
		return []string{pip, "install", "--quiet", "--disable-pip-version-check", "--target", dir, requirement}
	})
}

func runPython(t *testing.T, dir string, _ []mergeCase) string {
	return output(t, dir, "python3", absolute(t, "testdata", "dotenv", "compare.py"),
		pipInstall(t, "python-dotenv", pythonDotenv))
}

func runNode(t *testing.T, dir string, _ []mergeCase) string {
	node := harness.ExternalProgram(t, "Debian: nodejs", "node", "--version")
	return output(t, dir, node, absolute(t, "testdata", "dotenv", "compare.mjs"))
}

// runHelm puts each set under its own name in one chart. The set's file in Beside gives the chart's defaults,
// and the sources or the render are passed with --values.
func runHelm(t *testing.T, dir string, cases []mergeCase) (verdicts string) {
	helm := tier.Program(t, cmp.Or(os.Getenv("HELM"), "helm"), "or its path in HELM; conda-forge: kubernetes-helm")
	lineStart := regexp.MustCompile(`(?m)^`)
	names := []string{"values.yaml", "render.yaml", "1.yaml", "2.yaml", "3.yaml"}
	texts := make([]strings.Builder, len(names))
	for i, tc := range cases {
		for layer, f := range append([]file{tc.Beside[0], {Text: string(tc.result.Bytes)}}, tc.Sources...) {
			fmt.Fprintf(&texts[layer], "set%d:\n%s\n", i, lineStart.ReplaceAllString(strings.TrimSuffix(f.Text, "\n"), "  "))
		}
	}
	dir = filepath.Join(dir, "chart")
	for i, name := range names {
		writeFiles(t, dir, file{name, texts[i].String()})
	}
	writeFiles(t, dir, file{"Chart.yaml", "{apiVersion: v2, name: sets, version: 1.0.0}"})
	writeFiles(t, filepath.Join(dir, "templates"), file{"values.yaml", "values: {{ toJson .Values }}"})
	load := func(files string) (all map[string]any) {
		_, text, _ := strings.Cut(output(t, dir, helm, "template", ".", "--values", files), "\nvalues: ")
		check(t, json.Unmarshal([]byte(text), &all))
		return all
	}
	direct, merged := load("1.yaml,2.yaml,3.yaml"), load("render.yaml")
	for i := range cases {
		if want, got := direct[fmt.Sprint("set", i)], merged[fmt.Sprint("set", i)]; reflect.DeepEqual(got, want) {
			verdicts += "equal\n"
		} else {
			verdicts += fmt.Sprintf("differs\t%q, not %q\n", fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	return verdicts
}
