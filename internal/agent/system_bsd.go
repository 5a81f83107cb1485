//go:build unix && !linux

package agent

import "syscall"

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// onlyZombies is false, because PID 1 reaps orphans at once on these systems.
func onlyZombies(int) bool { return false }
