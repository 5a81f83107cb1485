package badgerlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckDirectoryNamesDeletedFile(t *testing.T) {
	for _, name := range []string{".", identityFile, watermarkName, logDirectory, snapshotDirectory} {
		l := openSmall(t, Options{})
		if err := l.CheckDirectory(); err != nil {
			t.Fatalf("CheckDirectory() = %v for an intact directory, want nil", err)
		}
		path := filepath.Join(l.dir, name)
		if err := os.Rename(path, path+".moved"); err != nil {
			t.Fatal(err)
		}
		if err := l.CheckDirectory(); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("CheckDirectory() = %v, want an error that names %s", err, path)
		}
		if err := os.Rename(path+".moved", path); err != nil {
			t.Fatal(err)
		}
	}
}
