//go:build !linux

package kubectl

import (
	"os/exec"
	"os/signal"
	"syscall"
)

// tieToParent ignores SIGPIPE, so that a closed output pipe causes a write error instead of killing this
// process. The process can then still stop its children.
func tieToParent(*exec.Cmd) { signal.Ignore(syscall.SIGPIPE) }
