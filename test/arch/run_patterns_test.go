package arch

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	testName = regexp.MustCompile(`^(Test|Benchmark|Fuzz)`)
	// runFlag captures the top-level pattern of -run or -bench, in a shell command or a list of Go strings.
	runFlag = regexp.MustCompile(`[\s"]-(?:test\.)?(?:run|bench)(?:", |[ =])["']?(\^?[A-Z][\w|]*\$?)`)
	// packageArgument captures the directory of an argument such as ./test/sim/cluster.
	packageArgument = regexp.MustCompile(`go test .*?\./([\w/]*\w)`)
	// testMention captures a test that a page names.
	testMention = regexp.MustCompile("`((?:Test|Benchmark|Fuzz)[A-Z]\\w+)")
)

// go test passes if its -run pattern matches nothing, so a renamed test would silently stop running.
func TestRunPatternsMatchTests(t *testing.T) {
	texts := readCommandSources(t)
	checked := 0
	for file, text := range texts {
		if file == "test/harness/tier/runner/runner_test.go" {
			continue // its patterns select tests of a sample module
		}
		for line := range strings.Lines(text) {
			if !strings.Contains(line, "-run") && !strings.Contains(line, "-test.run") {
				continue
			}
			dir := ""
			if argument := packageArgument.FindStringSubmatch(line); argument != nil {
				dir = argument[1]
			}
			for _, flag := range runFlag.FindAllStringSubmatch(line, -1) {
				names := declaredTests(texts, dir)
				for pattern := range strings.SplitSeq(flag[1], "|") {
					checked++
					if !slices.ContainsFunc(names, regexp.MustCompile(pattern).MatchString) {
						t.Errorf("%s: the pattern %s matches no test in ./%s", file, pattern, dir)
					}
				}
			}
		}
	}
	if checked < 20 {
		t.Errorf("checked %d patterns, want at least 20", checked)
	}
}

func TestPagesNameExistingTests(t *testing.T) {
	texts := readCommandSources(t)
	names := declaredTests(texts, "")
	for file, text := range texts {
		if path.Ext(file) != ".md" {
			continue
		}
		for _, mention := range testMention.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(names, mention[1]) {
				t.Errorf("%s: no test is named %s", file, mention[1])
			}
		}
	}
}

// declaredTests returns the names of the tests, benchmarks and fuzz targets in and below dir.
func declaredTests(texts map[string]string, dir string) []string {
	var names []string
	for file, text := range texts {
		isTestSource := strings.HasSuffix(file, "_test.go") || strings.HasSuffix(file, ".go.txt")
		if !strings.HasPrefix(file, dir) || !isTestSource {
			continue
		}
		for _, function := range strings.Split(text, "\nfunc ")[1:] {
			name, _, _ := strings.Cut(function, "(")
			if testName.MatchString(name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// readCommandSources returns the Go files, pages, scripts and build files of the repository, by path.
func readCommandSources(t *testing.T) map[string]string {
	t.Helper()
	root := os.DirFS("../..")
	extensions := []string{".go", ".md", ".mk", ".sh", ".yml", ".txt"}
	texts := map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if slices.Contains([]string{".git", "bin", "dist"}, name) || entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			return nil
		}
		if name != "Makefile" && !slices.Contains(extensions, path.Ext(name)) {
			return nil
		}
		content, err := fs.ReadFile(root, name)
		texts[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}
