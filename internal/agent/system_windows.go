package agent

import (
	"io/fs"
	"os"
	"syscall"
)

// Windows can't send signals and has no zombies. A new file inherits its directory's permissions.

var signalsByName map[string]os.Signal

func childAttributes() *syscall.SysProcAttr { return nil }

func (p *process) killGroup() { _ = p.Kill() }

func (*processes) reapOrphans() (stop func()) { return func() {} }

func copyOwner(*os.File, fs.FileInfo) {}
