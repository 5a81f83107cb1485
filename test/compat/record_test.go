package compat

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/test/compat/release"
)

// A recordTarget is the version that -record makes fixtures of: a release, or the work tree's new feature level.
type recordTarget struct {
	// name names the fixtures. It is empty in a run that records nothing.
	name  string
	level uint64
	// release, unless nil, is recorded and tested in place of the work tree.
	release *release.Release
}

var recorded recordTarget

func init() {
	const usage = "first record the fixtures of a release, such as 0.6.0, or of the work tree's level, such as level9"
	flag.Func("record", usage, recorded.set)
}

func (s *recordTarget) set(name string) error {
	last := release.Last()
	if name == last.Version {
		*s = recordTarget{name: name, level: last.Level, release: &last}
		return nil
	}
	if name == fmt.Sprint("level", last.Level+1) {
		*s = recordTarget{name: name, level: last.Level + 1}
		return nil
	}
	return errors.New("name the last of release.All, or the level after that release's")
}

// levelBefore returns the newest release of a lower feature level.
func (s *recordTarget) levelBefore(t *testing.T) release.Release {
	t.Helper()
	for _, r := range slices.Backward(release.All) {
		if r.Level < s.level {
			return r
		}
	}
	t.Fatalf("no release is below level %d", s.level)
	return release.Release{}
}

// eachFixture runs a test on every fixture in a folder of testdata.
// With -record, record first fills a directory, which becomes a new fixture.
func eachFixture(t *testing.T, folder string, record, test func(t *testing.T, dir string)) {
	if recorded.name != "" {
		dir := t.TempDir()
		record(t, dir)
		pack(t, dir, filepath.Join("testdata", folder, recorded.name+".zip"))
	}
	fixtures, _ := filepath.Glob(filepath.Join("testdata", folder, "*.zip"))
	if len(fixtures) == 0 {
		t.Fatalf("testdata/%s has no fixtures", folder)
	}
	for _, fixture := range fixtures {
		t.Run(filepath.Base(fixture), func(t *testing.T) {
			test(t, unzip(t, fixture))
		})
	}
}
