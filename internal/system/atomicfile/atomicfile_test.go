package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestWriteReplacesTheFileAndALeftover(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	if err := errors.Join(Write(name, []byte("old")), os.WriteFile(name+".new", nil, 0o600),
		Write(name, []byte("new"))); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(name)
	if files, _ := os.ReadDir(dir); string(text) != "new" || len(files) != 1 {
		t.Errorf("got %q in %v", text, files)
	}
}

func TestStageRemovesOnlyItsOwnFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrClosedPipe))
	if err := Stage(name, broken, nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a broken source: %v", err)
	}
	if err := Stage(name, strings.NewReader("first"), nil); err != nil {
		t.Fatalf("after a failure: %v", err)
	}
	err := Stage(name, strings.NewReader("second"), nil)
	if text, _ := os.ReadFile(name); !errors.Is(err, fs.ErrExist) || string(text) != "first" {
		t.Errorf("an existing file: %v, and it holds %q", err, text)
	}
}
