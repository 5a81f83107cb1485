package tier

import (
	"runtime/debug"
	"slices"
)

// HasRaceDetector reports whether the test was built with -race, which changes speed and allocations.
func HasRaceDetector() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
