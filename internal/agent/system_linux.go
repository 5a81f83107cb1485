package agent

import "syscall"

// childAttributes also stops the child of a killed agent, so that the next agent's child gets its ports.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
