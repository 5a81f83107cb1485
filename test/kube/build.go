package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Flags of every build. They are part of Go's build cache key, so changing one recompiles Kubernetes. Debug data,
// profile-guided optimization and inlining are off, because they make a first build longer. The standard
// library keeps its inlining, because the runtime's speed depends on it.
const (
	goFlags     = "-mod=readonly -trimpath -buildvcs=false -pgo=off"
	gcFlags     = "all=-dwarf=false -l"
	stdGCFlags  = "std=-dwarf=false" // For a package that matches both patterns, go takes the later flag.
	baseLdflags = "-s -w "
)

// buildTimeout bounds the build of one component; the largest takes about ten minutes on two slow cores.
const buildTimeout = time.Hour

// cache is the directory that built programs are kept in.
type cache struct{ dir string }

// findCache returns the cache: $CONCLAVE_KUBE_CACHE, or conclave-kube in the user's cache directory.
func findCache() (cache, error) {
	if dir := os.Getenv("CONCLAVE_KUBE_CACHE"); dir != "" {
		dir, err := filepath.Abs(dir)
		return cache{dir}, err
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return cache{}, fmt.Errorf("%w; set CONCLAVE_KUBE_CACHE to a directory for built programs", err)
	}
	return cache{filepath.Join(dir, "conclave-kube")}, nil
}

// bin returns the directory of the built programs. It holds etcd, kube-apiserver and kubectl, so it can serve as
// KUBEBUILDER_ASSETS.
func (c cache) bin() string { return filepath.Join(c.dir, "bin") }

// fingerprintFile returns the path of the file that holds the fingerprint of a component's last build.
func (c cache) fingerprintFile(of component) string { return filepath.Join(c.dir, "stamps", of.name) }

// findComponents returns the folder of the component modules. It searches upward from the working directory.
func findComponents() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for from := dir; ; from = filepath.Dir(from) {
		for _, folder := range []string{"components", "test/kube/components"} {
			found := filepath.Join(from, folder)
			if _, err := os.Stat(filepath.Join(found, "hyperkube", "go.mod")); err == nil {
				return found, nil
			}
		}
		if from == filepath.Dir(from) {
			return "", fmt.Errorf("test/kube/components is neither in %s nor above: call the tool inside of its repository", dir)
		}
	}
}

// build builds each component whose fingerprint differs from its last build, or that was never built. Concurrent
// builds into one cache wait for each other.
func (c cache) build(ctx context.Context, wanted []component) error {
	for _, folder := range []string{"bin/cni", "stamps"} {
		if err := os.MkdirAll(filepath.Join(c.dir, folder), 0o755); err != nil {
			return err
		}
	}
	sources, err := findComponents()
	if err != nil {
		return err
	}
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	toolchain, err := exec.CommandContext(ctx, "go", "version").Output()
	if err != nil {
		return fmt.Errorf("go version: %w (sudo drops Go from the PATH: sudo env PATH=\"$PATH\" ...)", err)
	}
	for _, component := range wanted {
		folder := filepath.Join(sources, component.folder)
		sum, err := component.fingerprint(folder, string(toolchain))
		if err != nil {
			return err
		}
		if old, err := os.ReadFile(c.fingerprintFile(component)); err == nil && string(old) == sum {
			continue
		}
		started := time.Now()
		fmt.Fprintf(os.Stderr, "building %s (minutes, if Go's build cache is empty)\n", component.name)
		if err := c.buildOne(ctx, component, folder, sum); err != nil {
			return fmt.Errorf("build %s: %w", component.name, err)
		}
		fmt.Fprintf(os.Stderr, "built %s in %.0f s\n", component.name, time.Since(started).Seconds())
	}
	return nil
}

// buildOne builds a component's programs from the module in folder, and then records sum as its fingerprint.
func (c cache) buildOne(ctx context.Context, component component, folder, sum string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, buildTimeout, fmt.Errorf("not within %v", buildTimeout))
	defer cancel()
	// Remove the fingerprint first, so that an interrupted build doesn't count as up to date.
	if err := os.Remove(c.fingerprintFile(component)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, program := range component.programs {
		// Use a low priority, because the build occupies all CPUs for a long time.
		cmd := exec.CommandContext(ctx, "nice", "-n", "10", "go", "build", "-gcflags="+gcFlags, "-gcflags="+stdGCFlags,
			"-ldflags="+baseLdflags+component.ldflags, "-o", filepath.Join(c.bin(), program.file), program.pkg)
		cmd.Dir = folder
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS="+goFlags, "GOTOOLCHAIN=local", "GOWORK=off")
		cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // On SIGINT, go stops its compilers.
		cmd.WaitDelay = 10 * time.Second
		if err := cmd.Run(); err != nil {
			if ctx.Err() != nil {
				err = context.Cause(ctx)
			}
			return err
		}
	}
	for _, link := range component.links {
		if err := replaceLink(component.programs[0].file, filepath.Join(c.bin(), link)); err != nil {
			return err
		}
	}
	return os.WriteFile(c.fingerprintFile(component), []byte(sum), 0o644)
}

// replaceLink creates a symbolic link, and replaces any existing file of that name.
func replaceLink(target, link string) error {
	if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(target, link)
}

// fingerprint hashes a component's build inputs: sources, pinned versions, flags and the Go version.
func (c component) fingerprint(folder, toolchain string) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s\n%s\n%s\n%s\n%s\n%v\n", toolchain, goFlags, gcFlags, stdGCFlags, baseLdflags+c.ldflags, c)
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		fmt.Fprintf(sum, "file %s\n", strings.TrimPrefix(path, folder))
		_, err = io.Copy(sum, file)
		return err
	})
	return hex.EncodeToString(sum.Sum(nil)), err
}

// lock waits for the cache's file lock. The kernel releases the lock if the process exits.
func (c cache) lock(ctx context.Context) (unlock func(), err error) {
	file, err := os.OpenFile(filepath.Join(c.dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = file.Close() }
	err = waitFor(ctx, "another build into this cache", file.Name(), 2*time.Hour, func(context.Context) error {
		return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	})
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}
