//go:build !linux

package harness

import "os/exec"

// Only Linux can kill a process when its parent dies. Elsewhere a command stays in the test's process group, so
// that Ctrl-C reaches it.

func dieWithParent(*exec.Cmd) {}

func useOwnGroup(*exec.Cmd) {}

func killOwnGroup(*exec.Cmd) {}
