package buildinfo

import "runtime/debug"

// Version returns linked, the version that the build set with -ldflags. If linked is "dev", it returns the module
// version that the go command recorded, if any.
func Version(linked string) string {
	info, ok := debug.ReadBuildInfo()
	if linked != "dev" || !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return linked
	}
	return info.Main.Version
}
