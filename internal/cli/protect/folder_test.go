package protect

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestReadSettingsReadsEveryFormat(t *testing.T) {
	dir := t.TempDir()
	plan, err := planOf(edited(), settings)
	must(t, err)
	must(t, plan.Write(dir, false))
	want, err := ReadSettings(dir)
	must(t, err)
	path := filepath.Join(dir, settingsFile)
	written, err := os.ReadFile(path)
	must(t, err)
	before, after, found := strings.Cut(string(written), fmt.Sprintf("format: %d\n", folderFormat))
	if !found {
		t.Fatalf("%s has no format:\n%s", path, written)
	}
	for _, format := range []string{"", "format: 2\n"} {
		must(t, os.WriteFile(path, []byte(before+format+after), 0o600))
		if got, err := ReadSettings(dir); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("ReadSettings with %q = %+v, %v, want %+v", format, got, err, want)
		}
	}
}
