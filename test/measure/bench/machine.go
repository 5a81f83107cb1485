package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// describeMachine returns the CPU, the kernel, the file system of dir and the Go version.
func describeMachine(dir string) string {
	model := "unknown processor"
	if raw, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(raw)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	var system unix.Utsname
	kernel := "unknown"
	if unix.Uname(&system) == nil {
		kernel, _, _ = strings.Cut(unix.ByteSliceToString(system.Release[:]), "-")
	}
	return fmt.Sprintf("%d cores of %s, Linux %s, data on %s, %s",
		runtime.NumCPU(), model, kernel, fileSystem(dir), runtime.Version())
}

// fileSystem returns the type of the file system that holds dir, which must be absolute.
func fileSystem(dir string) string {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "unknown"
	}
	// The longest mount point that contains dir wins.
	longestMount := ""
	kind := "unknown"
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		mountPoint := fields[1]
		if len(mountPoint) >= len(longestMount) && containsPath(mountPoint, dir) {
			longestMount = mountPoint
			kind = fields[2]
		}
	}
	return kind
}

// containsPath reports whether path is dir or is below it.
func containsPath(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && relative != ".." && !strings.HasPrefix(relative, "../")
}
