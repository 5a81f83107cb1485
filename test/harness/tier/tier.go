package tier

import (
	"fmt"
	"os"
	"testing"
)

// A test names its own tier. A list of names in the Makefile goes stale without a sign, and a reader of the test
// can't see it.
//
// The long tier runs the short tests again. Several of them have a longer form, and a second marker for those would
// be easy to forget.

// Variable is the environment variable that names the tier of a run.
const Variable = "CONCLAVE_TIER"

// Name is the name of a tier: a group of tests that one make target runs.
type Name string

// The tiers, from the quickest to the slowest.
const (
	NameShort   Name = "short"   // make test
	NameCI      Name = "ci"      // make ci
	NameLong    Name = "long"    // make test-long
	NameRelease Name = "release" // make release-check
)

// OtherTierPrefix starts the skip message of a test that belongs to another tier. The runner doesn't count such
// a test as skipped.
const OtherTierPrefix = "runs in another tier: "

// CI puts the test into make ci. Like Long and Release, it skips the test if the current run doesn't include its
// tier, so call it first.
func CI(t testing.TB) {
	t.Helper()
	skipUnlessIncluded(t, NameCI)
}

// Long puts the test into make test-long.
func Long(t testing.TB) {
	t.Helper()
	skipUnlessIncluded(t, NameLong)
}

// Release puts the test into make release-check.
func Release(t testing.TB) {
	t.Helper()
	skipUnlessIncluded(t, NameRelease)
}

// Full reports whether tests run in their full form, with all repetitions and the largest loads.
func Full() bool {
	return Name(os.Getenv(Variable)) == NameRelease
}

// Size picks a test parameter, such as a number of rounds. It returns full in the release tier, and otherwise
// usual.
func Size[T any](usual, full T) T {
	if Full() {
		return full
	}
	return usual
}

// skipUnlessIncluded skips the test unless the current run includes testTier.
func skipUnlessIncluded(t testing.TB, testTier Name) {
	t.Helper()
	included, err := includes(Name(os.Getenv(Variable)), testing.Short(), testTier)
	if err != nil {
		t.Fatal(err)
	}
	if !included {
		t.Skipf("%s%s=%s", OtherTierPrefix, Variable, testTier)
	}
}

// includes reports whether a run includes the tests of testTier. The run's name is empty for a plain go test,
// where -short decides.
func includes(run Name, short bool, testTier Name) (bool, error) {
	switch run {
	case "":
		return !short && testTier != NameRelease, nil
	case NameShort, NameCI, NameLong:
		return run == testTier, nil
	case NameRelease:
		return true, nil
	}
	return false, fmt.Errorf("%s=%s names no tier: use short, ci, long or release", Variable, run)
}
