package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"
)

// supervise implements `_node`, the init process of a node. It starts containerd, imports the base images, waits
// for the API server, and starts kubelet and kube-proxy. It returns only if startup fails.
func (n node) supervise(ctx context.Context) error {
	var programs sync.WaitGroup
	programs.Go(func() { n.keepRunning("containerd", "--config", n.file("containerd.toml")) })
	if err := n.awaitContainerd(ctx); err != nil {
		return err
	}
	if err := n.importBaseImages(ctx); err != nil {
		return err
	}
	if err := n.awaitAPIReadyFile(ctx); err != nil {
		return err
	}
	programs.Go(func() {
		n.keepRunning("kubelet", "--config="+n.file("kubelet.yaml"), "--kubeconfig="+n.cluster.kubeconfig(),
			"--hostname-override="+n.hostname(), "--node-ip="+n.ip())
	})
	programs.Go(func() {
		// The connection tracking limits belong to the machine, not to a node: leave them alone.
		n.keepRunning("kube-proxy", "--kubeconfig="+n.cluster.kubeconfig(), "--hostname-override="+n.hostname(),
			"--proxy-mode=nftables", "--cluster-cidr="+podPrefix+".0.0/16", "--conntrack-max-per-core=0",
			"--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
	})
	programs.Wait()
	return nil
}

// awaitContainerd waits until the node's containerd answers.
func (n node) awaitContainerd(ctx context.Context) error {
	log := filepath.Join(n.logs(), "containerd.log")
	return waitFor(ctx, "containerd", log, time.Minute, func(ctx context.Context) error {
		return n.ctr(ctx, "version")
	})
}

// awaitAPIReadyFile waits for the file that `up` creates once the API server is ready.
func (n node) awaitAPIReadyFile(ctx context.Context) error {
	return waitFor(ctx, "API server", n.cluster.log("kube-apiserver"), 5*time.Minute, func(context.Context) error {
		_, err := os.Stat(n.cluster.apiReadyFile())
		return err
	})
}

// keepRunning runs a program forever, and restarts it one second after each exit.
func (n node) keepRunning(program string, args ...string) {
	for {
		if err := n.runLogged(program, args); err != nil {
			fmt.Fprintf(os.Stderr, "%s %s: %v\n", time.Now().Format(time.RFC3339), program, err)
		}
		time.Sleep(time.Second)
	}
}

// runLogged runs a program until it exits, and appends its output to its log.
func (n node) runLogged(program string, args []string) error {
	log, err := os.OpenFile(filepath.Join(n.logs(), program+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(n.cluster.program(program), args...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd.Run()
}

// importBaseImages imports the images that `up` wrote. It does nothing after the first success.
func (n node) importBaseImages(ctx context.Context) error {
	done := n.file("images-imported")
	_, err := os.Stat(done)
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range []string{pauseArchive, coreDNSArchive} {
		if err := n.importImage(ctx, n.cluster.path("images", name)); err != nil {
			return err
		}
	}
	return os.WriteFile(done, nil, 0o644)
}

// importImage imports an archive into the node's containerd, and replaces images of the same name.
func (n node) importImage(ctx context.Context, archive string) error {
	return n.ctr(ctx, "images", "import", "--snapshotter", snapshotterName, archive)
}
