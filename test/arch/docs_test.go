package arch

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestArchitecturePageListsOnlyWhatExists(t *testing.T) {
	const page = "docs/ARCHITECTURE.md"
	text, err := os.ReadFile(filepath.Join("..", "..", page))
	if err != nil {
		t.Fatal(err)
	}
	expectExists := func(index int, path string) {
		if _, err := os.Stat(filepath.Join("..", "..", path)); err != nil {
			t.Errorf("%s:%d: there is no %s", page, index+1, path)
		}
	}
	// A list of packages has a folder on a line of its own, and then an indented line for each package.
	folderLine := regexp.MustCompile(`^[a-z/]+/$`)
	listed := 0
	folder := ""
	for i, line := range strings.Split(string(text), "\n") {
		if folder != "" && strings.HasPrefix(line, "  ") {
			listed++
			expectExists(i, folder+strings.Fields(line)[0])
		} else {
			folder = folderLine.FindString(line)
		}
	}
	if listed < 20 {
		t.Errorf("%s lists %d packages: has its way of listing them changed?", page, listed)
	}
}

func TestEverySourcePathThatAPageNamesExists(t *testing.T) {
	quoted := regexp.MustCompile("`((?:api/v1|cmd|internal|pkg|test|config/(?:crd|kustomize|monitoring))[a-zA-Z0-9_./-]*)`")
	named := 0
	for page, text := range pages(t) {
		for _, match := range quoted.FindAllStringSubmatch(text, -1) {
			// The changelog also names what is gone.
			if !strings.Contains(match[1], "/") || filepath.Base(page) == "CHANGELOG.md" {
				continue
			}
			named++
			if _, err := os.Stat(filepath.Join("..", "..", match[1])); err != nil {
				t.Errorf("%s: there is no %s", page, match[1])
			}
		}
	}
	if named < 20 {
		t.Errorf("the pages name %d paths: has their way of naming them changed?", named)
	}
}

// pages returns the text of the documentation pages, by path.
func pages(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		paths, err := filepath.Glob(filepath.Join("..", "..", pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			found[path] = string(text)
		}
	}
	return found
}

func TestEveryTestThatAPageNamesExists(t *testing.T) {
	exist := map[string]bool{}
	for _, f := range load(t).Files {
		for _, declared := range f.syntax.Decls {
			if function, ok := declared.(*ast.FuncDecl); ok {
				exist[function.Name.Name] = true
			}
		}
	}
	named := 0
	for path, text := range pages(t) {
		for _, match := range regexp.MustCompile("`((?:Test|Fuzz)[A-Z][A-Za-z0-9]*)`").FindAllStringSubmatch(text, -1) {
			if named++; !exist[match[1]] {
				t.Errorf("%s: there is no test %s", path, match[1])
			}
		}
	}
	if named < 20 {
		t.Errorf("the pages name %d tests: has their way of naming them changed?", named)
	}
}

// TestEveryPageInstallsAsTheReadmeDoes extends the tests that run the README's command to its copies.
func TestEveryPageInstallsAsTheReadmeDoes(t *testing.T) {
	install := regexp.MustCompile(`(?m)^make deploy \S*`)
	want, copies := install.FindString(readPage(t, "README.md")), 0
	for path, text := range pages(t) {
		for _, command := range install.FindAllString(text, -1) {
			if copies++; command != want {
				t.Errorf("%s installs with\n%s\nand the README with\n%s", path, command, want)
			}
		}
	}
	if copies < 2 {
		t.Errorf("only %d pages install the chart: has the command changed?", copies)
	}
}
