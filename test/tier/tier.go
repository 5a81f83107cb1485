package tier

import (
	"fmt"
	"os"
	"testing"
)

// Variable is the environment variable that names the tier of a run.
const Variable = "CONCLAVE_TIER"

// Name is the name of a tier.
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

// CI puts the test into make ci.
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

// skipUnlessIncluded skips the test unless the current run includes the tier own.
func skipUnlessIncluded(t testing.TB, own Name) {
	t.Helper()
	included, err := includes(Name(os.Getenv(Variable)), testing.Short(), own)
	if err != nil {
		t.Fatal(err)
	}
	if !included {
		t.Skipf("%s%s=%s", OtherTierPrefix, Variable, own)
	}
}

// includes reports whether a run includes the tests of the tier own.
// The run's name is empty for a plain go test, where -short decides.
func includes(run Name, short bool, own Name) (bool, error) {
	switch run {
	case "":
		return !short && own != NameRelease, nil
	case NameShort, NameCI, NameLong:
		return run == own, nil
	case NameRelease:
		return true, nil
	}
	return false, fmt.Errorf("%s=%s names no tier: use short, ci, long or release", Variable, run)
}
