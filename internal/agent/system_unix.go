//go:build unix

package agent

import (
	"errors"
	"io/fs"
	"os"
	"os/signal"
	"syscall"

	"github.com/gofrs/flock"
)

var signalsByName = map[string]os.Signal{
	"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM,
	"USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "WINCH": syscall.SIGWINCH,
}

// killGroup kills the process and its process group. It ignores errors: the group may be empty, and the process
// may have left it.
func (p *process) killGroup() {
	_ = syscall.Kill(-p.Pid, syscall.SIGKILL)
	_ = p.Kill()
}

// signalGroup signals the program and the processes that it started. It reports whether there were any.
func (p *process) signalGroup(s os.Signal) bool {
	number := s.(syscall.Signal)
	sent := syscall.Kill(-p.Pid, number) == nil
	if group, err := syscall.Getpgid(p.Pid); err == nil && group != p.Pid { // The program has left its group.
		if err := p.Signal(s); err == nil {
			sent = true
		}
	}
	return sent
}

// groupRuns reports whether the program's process group has a member that has not exited.
func (p *process) groupRuns() bool { return syscall.Kill(-p.Pid, 0) == nil && !onlyZombies(p.Pid) }

// isLocked reports whether a process may be holding the lock of holdLock.
func isLocked(name string) bool {
	lock := flock.New(name, flock.SetFlag(os.O_RDWR)) // NFS grants an exclusive lock only to a writer.
	defer func() { _ = lock.Unlock() }()
	isFree, err := lock.TryLock()
	return !isFree && !errors.Is(err, fs.ErrNotExist)
}

// reapOrphans reaps every exited child until stop is called, if the agent is PID 1.
func (s *processes) reapOrphans() (stop func()) {
	if os.Getpid() != 1 {
		return func() {}
	}
	s.byPID = map[int]*process{}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	go func() {
		// Reap once now, and then after each SIGCHLD until stop closes the channel.
		s.reap()
		for range exits {
			s.reap()
		}
	}()
	return func() {
		signal.Stop(exits)
		close(exits)
	}
}

func (s *processes) reap() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if err != nil || pid == 0 {
			return
		}
		if p := s.byPID[pid]; p != nil {
			delete(s.byPID, pid)
			p.finish(status)
		}
	}
}

// copyOwner keeps as much of the old owner and group as this user may.
func copyOwner(file *os.File, old fs.FileInfo) {
	stat, ok := old.Sys().(*syscall.Stat_t)
	if !ok {
		return
	}
	if err := file.Chown(int(stat.Uid), int(stat.Gid)); err != nil {
		_ = file.Chown(-1, int(stat.Gid))
	}
}
