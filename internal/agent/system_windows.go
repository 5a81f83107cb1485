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

func lockDirectory(string) (unlock func()) { return func() {} }

// terminal needs no state, because all processes of a console can read it.
type terminal struct{}

func (*terminal) lend(func() *process) (takeBack func()) { return func() {} }

func (*terminal) resume(*process) {}

func (*terminal) setForeground(*exec.Cmd, *process) bool { return true }

func (*processes) reapOrphans() (stop func()) { return func() {} }

func copyOwner(*os.File, fs.FileInfo) {}
