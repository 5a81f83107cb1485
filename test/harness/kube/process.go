package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// processSpec describes a process of the cluster: its command, cgroup and namespaces.
type processSpec struct {
	group string   // cgroup that the command starts in
	netns string   // network namespace
	binds []string // optional bind mounts as FROM:TO, private to the process and its children
	log   string   // file that its output is appended to
	argv  []string // the command
}

// launch starts a daemon that outlives kube. With cgroup v1, a parent can't start a child directly in a cgroup.
// So launch runs the hidden command `_launch`, which enters the cgroup and the namespaces and then execs the
// daemon. It calls onExit if the daemon exits while kube is still running.
func (c *cluster) launch(spec processSpec, onExit func(error)) error {
	log, err := os.OpenFile(spec.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	args := []string{"_launch", "--group", spec.group, "--netns", spec.netns}
	for _, bind := range spec.binds {
		args = append(args, "--bind", bind)
	}
	args = append(args, "--")
	args = append(args, spec.argv...)
	cmd := exec.Command(c.tool(), args...)
	cmd.Env = c.daemonEnv()
	cmd.Dir = "/"
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C in the terminal must not reach it.
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", spec.argv[0], err)
	}
	go func() { // This goroutine runs until the daemon or kube exits.
		_ = cmd.Wait() // Any exit is an error, and ProcessState has the details.
		onExit(fmt.Errorf("%s ended (%v); its log is %s", filepath.Base(spec.argv[0]), cmd.ProcessState, spec.log))
	}()
	return nil
}

// daemonEnv returns the environment of the cluster's processes. They inherit no variable, because a proxy
// setting, for example, would break their connection to the API server.
func (c *cluster) daemonEnv() []string {
	return []string{
		"PATH=" + c.Bin + ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"KUBECONFIG=" + c.kubeconfig(),
		"HOME=/root",
		"SSL_CERT_FILE=" + c.path("pki", "ca.crt"), // With it, containerd trusts the cluster's registries.
	}
}

// enterAndExec implements `_launch`. It enters the cgroup and the namespaces, and execs the command.
func (spec processSpec) enterAndExec() error {
	if len(spec.argv) == 0 {
		return errors.New("no command")
	}
	if err := closeInheritedFilesOnExec(); err != nil {
		return err
	}
	if err := joinCgroup(spec.group); err != nil {
		return err
	}
	runtime.LockOSThread() // namespaces are per thread, and the thread that calls exec becomes the process
	if err := enterNetns(spec.netns); err != nil {
		return err
	}
	if len(spec.binds) > 0 {
		if err := bindFolders(spec.binds); err != nil {
			return err
		}
	}
	return execute(spec.argv)
}

// closeInheritedFilesOnExec lets the next program inherit only the three standard streams.
// A daemon that kept a pipe of the tool's caller would make that pipe's reader wait forever.
func closeInheritedFilesOnExec() error {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			return err
		}
		if fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
	return nil
}

// bindFolders moves the calling thread into a new mount namespace, and creates bind mounts there. The mounts
// disappear with the namespace's last process, so they never need unmounting.
func bindFolders(binds []string) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("new mount namespace: %w", err)
	}
	// Make the mounts private first, so that none propagates to the host. Then make them shared, because the
	// kubelet needs mounts to propagate from a node to its pods.
	for _, propagation := range []uintptr{unix.MS_PRIVATE, unix.MS_SHARED} {
		if err := unix.Mount("", "/", "", unix.MS_REC|propagation, ""); err != nil {
			return fmt.Errorf("set mount propagation: %w", err)
		}
	}
	for _, bind := range binds {
		from, to, ok := strings.Cut(bind, ":")
		if !ok {
			return fmt.Errorf("bind %q: want FROM:TO", bind)
		}
		if err := unix.Mount(from, to, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount %s at %s: %w", from, to, err)
		}
	}
	return nil
}

// execute replaces the calling process with a command, and keeps the environment.
func execute(argv []string) error {
	program, err := exec.LookPath(argv[0])
	if err != nil {
		return err
	}
	if err := syscall.Exec(program, argv, os.Environ()); err != nil {
		return fmt.Errorf("run %s: %w", program, err)
	}
	return nil
}

// exec replaces kube with a command in the control plane's network namespace, where the API server, the nodes
// and the pods are reachable. PATH starts with the folders of kube, kubectl and helm.
func (c *cluster) exec(argv []string) error {
	for name, value := range c.userEnv() {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	runtime.LockOSThread()
	if err := enterNetns(c.controlPlaneNetns()); err != nil {
		return err
	}
	return execute(argv)
}

// userEnv returns the environment variables for clients of the cluster.
func (c *cluster) userEnv() map[string]string {
	return map[string]string{
		"KUBECONFIG":  c.kubeconfig(),
		"PATH":        filepath.Dir(c.tool()) + ":" + c.Bin + ":" + os.Getenv("PATH"),
		nameVariable:  c.name,
		logsVariable:  c.path("log"),
		caVariable:    c.path("pki", "ca.crt"),
		assetVariable: cmp.Or(os.Getenv(assetVariable), c.Bin),
		helmVariable:  filepath.Join(c.Bin, "helm"),
	}
}

// ctr runs containerd's client on a node.
func (n node) ctr(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, n.cluster.program("ctr"),
		append([]string{"--address", n.containerdSocket(), "--namespace", "k8s.io"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ctr %s on %s: %w: %s", args[0], n.hostname(), err, out)
	}
	return nil
}
