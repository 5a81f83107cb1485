package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// unifiedRoot is the mount point of the cgroup v2 hierarchy. With cgroup v1, the hierarchies are mounted below
// it.
const unifiedRoot = "/sys/fs/cgroup"

// hierarchies returns the mount points of all cgroup hierarchies. It includes hierarchies that limit nothing,
// because the kubelet and runc require their cgroup in each one.
func hierarchies() ([]string, error) {
	if isUnified() {
		return []string{unifiedRoot}, nil
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, err
	}
	roots := parseHierarchies(string(mounts))
	if len(roots) == 0 {
		return nil, errors.New("no cgroups are mounted below /sys/fs/cgroup")
	}
	return roots, nil
}

// parseHierarchies returns the cgroup mount points in a mount table.
func parseHierarchies(mounts string) []string {
	var roots []string
	for line := range strings.Lines(mounts) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		mountPoint, fileSystem := fields[1], fields[2]
		isCgroup := fileSystem == "cgroup" || fileSystem == "cgroup2"
		if isCgroup && !slices.Contains(roots, mountPoint) {
			roots = append(roots, mountPoint)
		}
	}
	return roots
}

// isUnified reports whether the host uses only cgroup v2.
func isUnified() bool {
	_, err := os.Stat(filepath.Join(unifiedRoot, "cgroup.controllers"))
	return err == nil
}

// pidsHierarchy returns the hierarchy that is used to list a cgroup's processes.
func pidsHierarchy() string {
	if isUnified() {
		return unifiedRoot
	}
	return filepath.Join(unifiedRoot, "pids")
}

// makeCgroup creates a cgroup and its parents in every hierarchy.
func makeCgroup(group string) error {
	roots, err := hierarchies()
	if err != nil {
		return err
	}
	for _, root := range roots {
		if err := os.MkdirAll(filepath.Join(root, group), 0o755); err != nil {
			return fmt.Errorf("make cgroup: %w", err)
		}
	}
	if isUnified() {
		return enableControllers(group)
	}
	return nil
}

// raiseCPUWeight gives a top-level cgroup twice the default CPU weight, so that concurrent builds and tests
// delay the cluster's elections and probes less.
func raiseCPUWeight(group string) {
	file, weight := filepath.Join(unifiedRoot, "cpu", group, "cpu.shares"), "2048"
	if isUnified() {
		file, weight = filepath.Join(unifiedRoot, group, "cpu.weight"), "200"
	}
	_ = os.WriteFile(file, []byte(weight), 0) // The cluster also works without the CPU controller.
}

// enableControllers enables the cgroup v2 controllers for a cgroup, one ancestor at a time. It ignores a
// controller that can't be enabled, because the kubelet reports any that it needs.
func enableControllers(group string) error {
	path := unifiedRoot
	for element := range strings.SplitSeq(filepath.Dir(group), "/") {
		path = filepath.Join(path, element)
		controllers, err := os.ReadFile(filepath.Join(path, "cgroup.controllers"))
		if err != nil {
			return err
		}
		for _, name := range strings.Fields(string(controllers)) {
			_ = os.WriteFile(filepath.Join(path, "cgroup.subtree_control"), []byte("+"+name), 0)
		}
	}
	return nil
}

// joinCgroup moves the calling process into a cgroup. It skips the cpuset hierarchy: a new cpuset has no CPUs,
// so no process can join it, and the cluster doesn't pin CPUs.
func joinCgroup(group string) error {
	roots, err := hierarchies()
	if err != nil {
		return err
	}
	for _, root := range roots {
		if filepath.Base(root) == "cpuset" {
			continue
		}
		file := filepath.Join(root, group, "cgroup.procs")
		if err := os.WriteFile(file, []byte(strconv.Itoa(os.Getpid())), 0); err != nil {
			return fmt.Errorf("join cgroup: %w", err)
		}
	}
	return nil
}

// cgroupProcesses returns the PIDs in a cgroup and its descendants.
func cgroupProcesses(group string) ([]int, error) {
	var pids []int
	err := filepath.WalkDir(filepath.Join(pidsHierarchy(), group), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "cgroup.procs" {
			return ignoreVanished(err)
		}
		file, err := os.Open(path)
		if err != nil {
			return ignoreVanished(err)
		}
		defer func() { _ = file.Close() }()
		for lines := bufio.NewScanner(file); lines.Scan(); {
			// A process outside this PID namespace is listed as 0.
			if pid, err := strconv.Atoi(lines.Text()); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids, err
}

// ignoreVanished returns nil if err means that the file or cgroup no longer exists, and otherwise err.
func ignoreVanished(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}

// destroyCgroup kills all processes of a cgroup, and removes the cgroup and its descendants. It retries for up
// to 20 s: a process may fork before it is killed, and a cgroup stays busy briefly after its last process exits.
func destroyCgroup(ctx context.Context, group string) error {
	roots, err := hierarchies()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		pids, err := cgroupProcesses(group)
		if err != nil {
			return err
		}
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return fmt.Errorf("kill process %d of group %s: %w", pid, group, err)
			}
		}
		var attemptErr error
		if len(pids) > 0 {
			attemptErr = fmt.Errorf("processes %v of cgroup %s do not end", pids, group)
		} else {
			attemptErr = removeCgroup(roots, group)
		}
		if attemptErr == nil {
			return nil
		}
		if !sleep(ctx, 50*time.Millisecond) {
			return attemptErr
		}
	}
}

// removeCgroup removes an empty cgroup and its descendants from every hierarchy.
func removeCgroup(roots []string, group string) error {
	var errs []error
	for _, root := range roots {
		errs = append(errs, removeTree(filepath.Join(root, group)))
	}
	return errors.Join(errs...)
}

// removeTree removes a tree of cgroups, deepest first. os.RemoveAll doesn't work here, because a cgroup's files
// can't be unlinked. They disappear with their folder.
func removeTree(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return ignoreVanished(err)
	}
	for _, entry := range entries {
		if entry.IsDir() {
			if err := removeTree(filepath.Join(dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	return ignoreVanished(os.Remove(dir))
}
