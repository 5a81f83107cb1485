package main

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"syscall"
	"time"
)

// kubernetesVersion is the version of the packaged Kubernetes.
const kubernetesVersion = "1.34.3"

// condaPackage is a package of conda-forge at a pinned version.
type condaPackage struct {
	spec     string   // NAME=VERSION
	programs []string // the files that a cluster needs, as paths below the conda environment
}

// condaPackages provide the cluster's programs. conda-forge lacks containerd and runc, so those come from the PATH.
var condaPackages = []condaPackage{
	{
		"kubernetes-server=" + kubernetesVersion,
		[]string{"bin/kube-apiserver", "bin/kube-controller-manager", "bin/kube-scheduler"},
	},
	{"kubernetes-node=" + kubernetesVersion, []string{"bin/kubelet", "bin/kube-proxy"}},
	{"kubernetes-client=" + kubernetesVersion, []string{"bin/kubectl"}},
	{"kubernetes-helm=4.2.0", []string{"bin/helm"}},
	{"etcd=3.4.16", []string{"bin/etcd"}},
	{"coredns=1.8.4", []string{"bin/coredns"}},
	{"cni-plugins=1.3.0", []string{"lib/cni/ptp", "lib/cni/loopback", "lib/cni/host-local"}},
}

// pauseSource is the source of the only program that no package has.
//
//go:embed pause/main.go
var pauseSource []byte

// installTimeout limits an installation, which downloads about 300 MB.
const installTimeout = 30 * time.Minute

// cache is the directory that a set of packages is installed in.
type cache struct {
	dir      string
	packages []condaPackage
}

// findCache returns the cache of the packages: a folder in $CONCLAVE_KUBE_CACHE, or in conclave-kube in the user's
// cache directory. Each set of versions has its own folder, because a cluster of another checkout may use the others.
func findCache(packages []condaPackage) (cache, error) {
	dir := os.Getenv("CONCLAVE_KUBE_CACHE")
	if dir == "" {
		userCache, err := os.UserCacheDir()
		if err != nil {
			return cache{}, fmt.Errorf("%w; set CONCLAVE_KUBE_CACHE to a directory for the cluster's programs", err)
		}
		dir = filepath.Join(userCache, "conclave-kube")
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%v\n%s", packages, pauseSource))
	dir, err := filepath.Abs(filepath.Join(dir, fmt.Sprintf("packages-%x", sum[:4])))
	return cache{dir, packages}, err
}

// environment returns the folder of the conda environment.
func (c cache) environment() string { return filepath.Join(c.dir, "conda") }

// bin returns the folder that has only the cluster's programs. The environment's own folder also has programs of
// dependencies, which would hide the user's in the PATH of `exec`. bin can serve as KUBEBUILDER_ASSETS.
func (c cache) bin() string { return filepath.Join(c.dir, "bin") }

// stampFile returns the path of the file that marks a complete installation.
func (c cache) stampFile() string { return filepath.Join(c.dir, "stamp") }

// install installs the packages and builds pause, unless the cache has them. Concurrent installations
// into one cache wait for each other.
func (c cache) install(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(c.stampFile()); err == nil {
		return nil
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		return fmt.Errorf("the cluster's programs come from conda-forge; install micromamba (https://mamba.readthedocs.io): %w", err)
	}
	// An interrupted installation may have left these.
	if err := errors.Join(os.RemoveAll(c.bin()), os.RemoveAll(c.environment())); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "installing the cluster's programs into", c.dir)
	if err := c.installPackages(ctx); err != nil {
		return err
	}
	if err := c.buildPause(ctx); err != nil {
		return err
	}
	return os.WriteFile(c.stampFile(), nil, 0o644)
}

// installPackages creates the conda environment, and links its programs into bin.
func (c cache) installPackages(ctx context.Context) error {
	create := exec.CommandContext(ctx, "micromamba", "create", "--yes", "--quiet", "--prefix", c.environment(),
		"--override-channels", "--channel", "conda-forge")
	for _, p := range c.packages {
		create.Args = append(create.Args, p.spec)
	}
	if out, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", create, err, out)
	}
	if err := os.Mkdir(c.bin(), 0o755); err != nil {
		return err
	}
	for _, p := range c.packages {
		for _, program := range p.programs {
			target := filepath.Join(c.environment(), program)
			if _, err := exec.LookPath(target); err != nil {
				return fmt.Errorf("package %s lacks %s: %w", p.spec, program, err)
			}
			if err := os.Symlink(target, filepath.Join(c.bin(), path.Base(program))); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildPause builds the first process of every pod into bin.
func (c cache) buildPause(ctx context.Context) error {
	source := filepath.Join(c.dir, "pause.go")
	if err := os.WriteFile(source, pauseSource, 0o644); err != nil {
		return err
	}
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags=-s -w", "-o", c.bin(), source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build pause (if sudo has dropped Go from the PATH: sudo env PATH=\"$PATH\" ...): %w\n%s", err, out)
	}
	return nil
}

// lock waits for the cache's file lock. The kernel releases the lock if the process exits.
func (c cache) lock(ctx context.Context) (unlock func(), err error) {
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(c.dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = file.Close() }
	err = waitFor(ctx, "another installation into this cache", file.Name(), installTimeout, func(context.Context) error {
		return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}
