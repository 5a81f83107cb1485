package tier

import (
	"runtime/debug"
	"slices"
)

// CountsAllocations reports whether the test allocates as the shipped programs do. Under the race detector, a sync.Pool
// drops a quarter of its buffers on purpose, so each match of a regexp costs 8 KiB. Only the run without the detector
// can then check the bytes.
func CountsAllocations() bool { return !HasRaceDetector() }

// HasRaceDetector reports whether the test was built with -race, which changes speed and allocations.
func HasRaceDetector() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
