//go:build !linux

package kubectl

import (
	"os/exec"
	"os/signal"
	"syscall"
)

// tieToParent turns a closed output pipe into a write error, so that this process
// lives to end its children.
func tieToParent(*exec.Cmd) { signal.Ignore(syscall.SIGPIPE) }
