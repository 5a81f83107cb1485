package compat

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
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
	if name == unreleasedLevel() {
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

// eachFixture runs a test on every fixture in a folder of testdata, as runFixtures does.
// With -record, record first fills a directory, which becomes a new fixture.
func eachFixture(t *testing.T, folder string, olderTier func(testing.TB), record, test func(t *testing.T, dir string)) {
	if recorded.name != "" {
		dir := t.TempDir()
		record(t, dir)
		pack(t, dir, filepath.Join("testdata", folder, recorded.name+".zip"))
	}
	fixtures, _ := filepath.Glob(filepath.Join("testdata", folder, "*.zip"))
	runFixtures(t, fixtures, olderTier, func(t *testing.T, fixture string) {
		test(t, unzip(t, fixture))
	})
}

// runFixtures runs a subtest for each fixture. Those of the newest release and of an unreleased feature level are
// short, and the others call olderTier. The test passes tier.CI itself, because make ci picks its tests by that name.
func runFixtures(t *testing.T, fixtures []string, olderTier func(testing.TB), test func(t *testing.T, fixture string)) {
	if !slices.ContainsFunc(fixtures, isNewest) {
		t.Fatalf("none of the fixtures %q is of %s: record it (see doc.go)", fixtures, release.Last().Version)
	}
	for _, fixture := range fixtures {
		t.Run(filepath.Base(fixture), func(t *testing.T) {
			if !isNewest(fixture) {
				olderTier(t)
			}
			test(t, fixture)
		})
	}
}

// isNewest reports whether the newest release, or the feature level after it, wrote a fixture such as 0.7.0-log.zip.
func isNewest(fixture string) bool {
	name := strings.TrimSuffix(filepath.Base(fixture), ".zip")
	writer, _, _ := strings.Cut(name, "-")
	return writer == release.Last().Version || writer == unreleasedLevel()
}

// unreleasedLevel names the fixtures of the feature level after the newest release's.
func unreleasedLevel() string { return fmt.Sprint("level", release.Last().Level+1) }
