//go:build !linux

package node

// preferHugePages does nothing: the kernel decides.
func preferHugePages(int64) error { return nil }
