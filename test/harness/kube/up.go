package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// stepTimeout limits each wait of `up`. The longest wait takes 8 s on two idle cores, and the margin is for busy
// hosts.
const stepTimeout = 3 * time.Minute

// up removes any earlier cluster of the same name, starts a new one, and waits until DNS works on every node.
// After an interrupt, it removes the cluster. After a failure, it leaves the cluster, so that its logs can be
// read.
func (c *cluster) up(ctx context.Context) error {
	unlock, err := c.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.remove(ctx); err != nil {
		return err
	}
	startCtx, onExit := context.WithCancelCause(ctx)
	defer onExit(nil)
	err = c.start(startCtx, onExit)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return errors.Join(err, c.remove(ctx))
	}
	if cause := context.Cause(startCtx); cause != nil && !errors.Is(err, cause) {
		err = cause // The root cause is that a daemon exited.
	}
	return fmt.Errorf("%w\nlogs are in %s; `down` removes what was started", err, c.path("log"))
}

// start brings up all parts of the cluster. It calls onExit if a daemon exits. onExit must cancel ctx, because
// the remaining waits can't succeed.
func (c *cluster) start(ctx context.Context, onExit func(error)) error {
	began := time.Now()
	report := func(format string, args ...any) {
		fmt.Fprintf(os.Stderr, "%3.0f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
	if err := c.prepare(ctx); err != nil {
		return err
	}
	if err := c.startControlPlane(onExit); err != nil {
		return err
	}
	report("control plane started")
	if err := c.startNodes(ctx, onExit); err != nil {
		return err
	}
	api, err := c.newAPIClient()
	if err != nil {
		return err
	}
	if err := c.awaitAPI(ctx, api); err != nil {
		return err
	}
	if err := os.WriteFile(c.apiReadyFile(), nil, 0o644); err != nil {
		return err
	}
	report("API server ready")
	if err := c.startControllers(onExit); err != nil {
		return err
	}
	nodesReady := func(ctx context.Context) error { return api.nodesReady(ctx, c.Nodes) }
	if err := waitFor(ctx, "nodes", c.path("log", "node*", "kubelet.log"), stepTimeout, nodesReady); err != nil {
		return err
	}
	report("%d nodes Ready", c.Nodes)
	if err := c.startDNS(ctx); err != nil {
		return err
	}
	report("cluster DNS answers; KUBECONFIG is %s", c.kubeconfig())
	return nil
}

// prepare creates the folders, the state file, the keys and the bridge that the daemons need.
func (c *cluster) prepare(ctx context.Context) error {
	for _, folder := range []string{"log", "images", "volumes", "bin"} {
		if err := os.MkdirAll(c.path(folder), 0o755); err != nil {
			return err
		}
	}
	if err := c.save(); err != nil {
		return err
	}
	// The nodes run kube again later, but `go run` deletes its binary on exit. So keep a copy.
	if err := copyProgram("/proc/self/exe", c.tool()); err != nil {
		return err
	}
	// exec has this folder first in its PATH, so clients get the kubectl of the cluster's version.
	if err := os.Symlink(c.program("kubectl"), c.path("bin", "kubectl")); err != nil {
		return err
	}
	if err := c.makeKeys(); err != nil {
		return err
	}
	return c.makeBridge(ctx)
}

// startNodes makes the nodes and powers them on, while the API server is still starting.
func (c *cluster) startNodes(ctx context.Context, onExit func(error)) error {
	if err := c.writeBaseImages(); err != nil {
		return err
	}
	for _, n := range c.nodes() {
		if err := n.connect(ctx); err != nil {
			return err
		}
		if err := n.configure(); err != nil {
			return err
		}
		if err := n.powerOn(onExit); err != nil {
			return err
		}
	}
	return nil
}

// startDNS applies the initial objects and waits for DNS. Call it once the nodes are ready: a pod that is
// created earlier has to wait for the scheduler's backoff.
func (c *cluster) startDNS(ctx context.Context) error {
	manifest, err := files.ReadFile("files/base.yaml")
	if err != nil {
		return err
	}
	apply := func(ctx context.Context) error { return c.apply(ctx, manifest) }
	if err := waitFor(ctx, "first objects", c.log("kube-apiserver"), stepTimeout, apply); err != nil {
		return err
	}
	for _, n := range c.nodes() {
		hint := n.logs() + " and `kubectl --namespace kube-system get pods`"
		if err := waitFor(ctx, "cluster DNS", hint, stepTimeout, n.checkDNS); err != nil {
			return err
		}
	}
	return nil
}

// copyProgram copies an executable file.
func copyProgram(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	target, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// down removes the cluster in any state. It succeeds if the cluster doesn't exist.
func (c *cluster) down(ctx context.Context) error {
	unlock, err := c.lock()
	if err != nil {
		return err
	}
	defer unlock()
	return c.remove(ctx)
}

// remove kills the cluster's processes, and removes its cgroups, network namespaces and files. Mounts disappear
// with the processes. It ignores the cancellation of ctx, so that no half-removed cluster remains. A second
// interrupt still kills kube.
func (c *cluster) remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	if err := destroyCgroup(ctx, c.name); err != nil {
		return err
	}
	namespaces, err := c.listNetns()
	if err != nil {
		return err
	}
	for _, namespace := range namespaces {
		if err := deleteNetns(ctx, namespace); err != nil {
			return err
		}
	}
	return c.removeFiles()
}

// removeFiles removes the cluster's directory. It fails if the directory contains a mount point, because the
// removal would also delete the mounted files.
func (c *cluster) removeFiles() error {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 1 && strings.HasPrefix(fields[1], c.path()+"/") {
			return fmt.Errorf("%s is still mounted; unmount it and try again", fields[1])
		}
	}
	if err := os.RemoveAll(c.path()); err != nil {
		return err
	}
	_ = os.Remove(filepath.Dir(c.path())) // This fails harmlessly while other clusters exist.
	return nil
}

// lock prevents concurrent `up` and `down` commands on one cluster. The lock is an abstract Unix socket, so the
// kernel releases it when the process exits, and no file remains.
func (c *cluster) lock() (unlock func(), err error) {
	listener, err := net.Listen("unix", "@conclave-kube-"+c.name)
	if err != nil {
		return nil, fmt.Errorf("another `up` or `down` of cluster %q is running: %w", c.name, err)
	}
	return func() { _ = listener.Close() }, nil
}
