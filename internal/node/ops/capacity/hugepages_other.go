//go:build !linux

package capacity

// PreferHugePages does nothing: the kernel decides.
func PreferHugePages(int64) error { return nil }
