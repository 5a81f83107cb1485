package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Servers listen on a range of ports from firstPort on, below Linux's ephemeral ports.
const (
	firstPort = 32100
	ports     = 600
)

// takePort returns a loopback address with a free port.
func takePort() (string, error) {
	for range ports {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(firstPort+nextPort))
		nextPort = (nextPort + 1) % ports
		listener, err := net.Listen("tcp", address)
		if err == nil {
			return address, listener.Close()
		}
	}
	return "", fmt.Errorf("no port between %d and %d is free", firstPort, firstPort+ports)
}

// nextPort is the offset of the next port to try. It rotates, because a port that was handed out still looks
// free until its server listens.
var nextPort int

// server is one process of a cluster. It can be killed and started again.
type server struct {
	name string
	path string
	args []string
	// log is the path of the file that gets the process's output.
	log string

	// cmd is nil before start and after kill.
	cmd *exec.Cmd
	// ended is closed when the process has exited.
	ended chan struct{}
	// earlierCPU is the CPU time of this server's earlier processes.
	earlierCPU time.Duration
}

// running reports whether the server was started and not killed since. It doesn't notice a crash.
func (s *server) running() bool { return s.cmd != nil }

// start starts the process. The kernel kills it if this program dies.
func (s *server) start() error {
	log, err := os.OpenFile(s.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	s.cmd = exec.Command(s.path, s.args...)
	s.cmd.Stdout = log
	s.cmd.Stderr = log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		return fmt.Errorf("start %s: %w", s.name, err)
	}
	s.ended = make(chan struct{})
	go func(cmd *exec.Cmd, ended chan struct{}) {
		_ = cmd.Wait() // The error normally just reports the kill.
		close(ended)
	}(s.cmd, s.ended)
	return nil
}

// kill ends the process as a crash would, and returns when it is gone.
func (s *server) kill() {
	if !s.running() {
		return
	}
	_ = s.cmd.Process.Kill() // fails only when it has ended
	<-s.ended
	s.earlierCPU += s.cmd.ProcessState.UserTime() + s.cmd.ProcessState.SystemTime()
	s.cmd = nil
}

// cpu returns the server's CPU time, summed over all its restarts.
func (s *server) cpu() (time.Duration, error) {
	if !s.running() {
		return s.earlierCPU, nil
	}
	used, err := processCPU(s.cmd.Process.Pid)
	return s.earlierCPU + used, err
}

// processCPU returns the CPU time of a process. It reads the clock that clock_getcpuclockid(3) names, because /proc
// counts in steps of 10 ms, which is too coarse for a turn.
func processCPU(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// resident returns the process's resident set size in bytes, including resident pages of mapped files.
func (s *server) resident() (int64, error) { return s.memory("VmRSS") }

// peak returns the highest resident set size since the process started.
func (s *server) peak() (int64, error) { return s.memory("VmHWM") }

// memory reads a field of the process's status, in bytes.
func (s *server) memory(field string) (int64, error) {
	if !s.running() {
		return 0, errors.New(s.name + " doesn't run")
	}
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(raw)) {
		if rest, ok := strings.CutPrefix(line, field+":"); ok {
			kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("/proc/%d/status has no %s", s.cmd.Process.Pid, field)
}

// cluster holds the server processes and the data directory of one cluster.
type cluster struct {
	dir     string
	servers []*server
	// http and https are where each member of Conclave or Consul serves clients.
	http, https []string
	// credentials is nil without HTTPS.
	credentials *credentials
	// delay is the time that a message takes between members, and proxies holds the listeners that add it.
	delay   time.Duration
	proxies []net.Listener
}

// newCluster makes an empty directory for a cluster.
func newCluster(dataDir, system string) (*cluster, error) {
	if err := os.MkdirAll(dataDir, 0o755); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(dataDir, system+"-")
	return &cluster{dir: dir}, err
}

// add adds a server, which isn't started.
func (c *cluster) add(name, path string, args ...string) {
	c.servers = append(c.servers, &server{name: name, path: path, args: args, log: filepath.Join(c.dir, name+".log")})
}

// start starts all servers.
func (c *cluster) start() error {
	for _, s := range c.servers {
		if err := s.start(); err != nil {
			return err
		}
	}
	return nil
}

// kill ends all servers at once.
func (c *cluster) kill() {
	for _, s := range c.servers {
		if s.running() {
			_ = s.cmd.Process.Kill()
		}
	}
	for _, s := range c.servers {
		s.kill()
	}
}

// remove ends all servers and deletes their data.
func (c *cluster) remove() error {
	c.kill()
	for _, proxy := range c.proxies {
		proxy.Close()
	}
	return os.RemoveAll(c.dir)
}

// cpu returns the total CPU time of all servers.
func (c *cluster) cpu() (time.Duration, error) {
	var sum time.Duration
	for _, s := range c.servers {
		used, err := s.cpu()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// resident returns the total resident memory of all servers.
func (c *cluster) resident() (int64, error) { return c.total((*server).resident) }

// total sums a metric over all servers.
func (c *cluster) total(of func(*server) (int64, error)) (int64, error) {
	var sum int64
	for _, s := range c.servers {
		bytes, err := of(s)
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}

// await calls done until it returns nil. On timeout, it returns the last error of done, prefixed with what.
func await(ctx context.Context, limit time.Duration, what string, done func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := done(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: not within %v: %w", what, limit, err)
		case <-time.After(5 * time.Millisecond):
		}
	}
}
