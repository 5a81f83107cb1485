// Package tier sorts tests into four tiers, and is the only way to skip a test.
//
//	short    make test           no call: under 2 s, or it guards the README; needs only Go
//	ci       make ci             tier.CI(t)
//	long     make test-long      tier.Long(t)
//	release  make release-check  tier.Release(t)
//
// A test names its tier in its first statement. A subtest of a short test may name one too.
//
// CONCLAVE_TIER names the tier of a run. The tiers ci and long leave out each other's tests.
// The tier release runs all tests, each in its full form: see [Full] and [Size].
// A plain go test runs all but the release tier, and go test -short only the short tier.
//
// A test that lacks a program or a permission calls [Missing] or [Program].
// The last lines of a run name each such skip, and STRICT=1 makes it a failure.
package tier
