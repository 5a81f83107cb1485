package agent

import (
	"io/fs"
	"os"
	"os/exec"
	"syscall"
)

// Windows can't send signals and has no zombies. A new file inherits its directory's permissions.

var signalsByName map[string]os.Signal

func childAttributes() *syscall.SysProcAttr { return nil }

func (p *process) killGroup() { _ = p.Kill() }

func (*process) signalGroup(os.Signal) bool { return false }

func (*process) groupRuns() bool { return false }

// isLocked reports whether a process may have a file open, by opening it without sharing. It doesn't test the lock,
// because an agent of 0.12.0 keeps the file open without one.
func isLocked(name string) bool {
	path, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return false
	}
	handle, err := syscall.CreateFile(path, syscall.GENERIC_READ, 0, nil, syscall.OPEN_EXISTING, 0, 0)
	if err != nil {
		return !os.IsNotExist(err)
	}
	_ = syscall.CloseHandle(handle)
	return false
}

// terminal needs no state, because all processes of a console can read it.
type terminal struct{}

func (*terminal) lend(func() *process) (takeBack func()) { return func() {} }

func (*terminal) resume(*process) {}

func (*terminal) setForeground(*exec.Cmd, *process) bool { return true }

func (*processes) reapOrphans() (stop func()) { return func() {} }

func copyOwner(*os.File, fs.FileInfo) {}
