package release

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Error(err)
	}
}

func TestConcurrentBuildsExposeNoPartialProgram(t *testing.T) {
	program := Last().cachedAt(t.TempDir(), "node")
	var begun, checked, builders sync.WaitGroup
	begun.Add(2)
	checked.Add(2)
	build := func(output string) {
		write(t, output, "half")
		begun.Done()
		begun.Wait()
		if _, err := os.Stat(program); err == nil {
			t.Error("the program exists before a build has ended")
		}
		checked.Done()
		checked.Wait()
		write(t, output, "whole")
	}
	for range 2 {
		builders.Go(func() {
			if err := buildOnce(program, build); err != nil {
				t.Error(err)
			}
		})
	}
	builders.Wait()
	if text, err := os.ReadFile(program); string(text) != "whole" {
		t.Errorf("the program holds %q: %v", text, err)
	}
	if files, err := os.ReadDir(filepath.Dir(program)); len(files) != 1 {
		t.Errorf("the cache holds %v, want only the program: %v", files, err)
	}
	if err := buildOnce(program, func(string) { t.Error("the program was built again") }); err != nil {
		t.Error(err)
	}
}

func TestCachePathDependsOnCommit(t *testing.T) {
	moved := Last()
	moved.Commit = All[0].Commit
	if place := moved.cachedAt("cache", "node"); place == Last().cachedAt("cache", "node") {
		t.Errorf("both commits use %s", place)
	}
}
