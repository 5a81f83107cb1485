package agent

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// childAttributes gives a child its own process group, and SIGTERM if the agent dies. That frees the child's
// ports for the next agent's child.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}

// onlyZombies reports whether all members of a process group have exited. They stay in the
// group until PID 1 reaps them, which in a container it may never do.
func onlyZombies(group int) bool {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) { // /proc shows another namespace.
		return false
	}
	names, _ := filepath.Glob("/proc/[0-9]*/stat")
	found := false
	for _, name := range names {
		stat, _ := os.ReadFile(name)
		// The state, the parent and the group follow the command's name.
		fields := strings.Fields(string(stat)[strings.LastIndexByte(string(stat), ')')+1:])
		if len(fields) > 2 && fields[2] == strconv.Itoa(group) {
			found = true
			if fields[0] != "Z" {
				return false
			}
		}
	}
	return found
}
