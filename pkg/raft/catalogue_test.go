package raft_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

const (
	catalogueScripts = "testdata/catalogue/*.txt"
	// catalogueSize is how many scenarios there are; several share a number.
	catalogueSize = 70
)

// TestCatalogue replays scenarios that broke other Raft implementations, one per file. go test -run
// TestCatalogue -rewrite regenerates the transcripts, but never their assertions.
func TestCatalogue(t *testing.T) {
	files, err := filepath.Glob(catalogueScripts)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		t.Run(name, func(t *testing.T) { rafttest.RunScript(t, file) })
	}
}

// TestCatalogueIsComplete checks that every scenario number has a script, or a reference to an existing test
// elsewhere.
func TestCatalogueIsComplete(t *testing.T) {
	known := map[int]bool{}
	scripts, err := filepath.Glob(catalogueScripts)
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		number, _, _ := strings.Cut(filepath.Base(script), "-")
		known[scenario(t, number)] = true
	}
	list, err := os.ReadFile("testdata/catalogue/ELSEWHERE.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`(?m)^\| (\d\d) \| ([^|]+) \| ([^|]+) \| ([^|]+) \| ([^|]+) \|$`)
	for _, fields := range row.FindAllStringSubmatch(string(list), -1) {
		known[scenario(t, fields[1])] = true
		if err := findScenario(fields[3], fields[4]); err != nil {
			t.Errorf("scenario %s, %s: %v", fields[1], fields[2], err)
		}
	}
	for number := 1; number <= catalogueSize; number++ {
		if !known[number] {
			t.Errorf("scenario %d has neither a script nor a line that says where it is shown", number)
		}
	}
}

func scenario(t *testing.T, text string) int {
	t.Helper()
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 || number > catalogueSize {
		t.Fatalf("%q is no scenario", text)
	}
	return number
}

// findScenario checks that dir has a test or a script of the given name.
func findScenario(dir, name string) error {
	if dir == "-" && name == "-" {
		return nil
	}
	dir = filepath.Join("../..", dir)
	if !strings.HasPrefix(name, "Test") {
		_, err := os.Stat(filepath.Join(dir, name))
		return err
	}
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return err
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if strings.Contains(string(source), "\nfunc "+name+"(") {
			return nil
		}
	}
	return fmt.Errorf("%s has no test %s", dir, name)
}
