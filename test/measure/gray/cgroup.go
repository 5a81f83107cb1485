//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// "ip netns exec" mounts a new /sys, which has no cgroups. So a scene's process inherits the open directory of
	// the cpu controller as its first extra file.
	inheritedHierarchyFD = 3
	inheritedHierarchy   = "/proc/self/fd/3"
	// quotaPeriodMicros is the period of a CPU quota. It is the default of both the kernel and the kubelet.
	quotaPeriodMicros = 100_000
	// noQuota lifts a quota.
	noQuota = 0
)

func isCgroupV2(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "cgroup.controllers"))
	return err == nil
}

// cpuHierarchy returns the directory in which cgroups have the cpu controller.
func cpuHierarchy() string {
	if isCgroupV2(cgroupRoot) {
		return cgroupRoot
	}
	return filepath.Join(cgroupRoot, "cpu")
}

func openCPUHierarchy() (*os.File, error) {
	dir, err := os.OpenFile(cpuHierarchy(), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("a scene needs the cpu controller of cgroup v1 or v2: %w", err)
	}
	return dir, nil
}

// A cpuCgroup limits the CPU time of one process.
type cpuCgroup struct {
	dir string
	v2  bool
}

// newCPUCgroup makes a cgroup without a quota. It has three times the default weight, so that other work on the
// machine rarely keeps a member from using its quota.
func newCPUCgroup(hierarchy, name string) (*cpuCgroup, error) {
	g := &cpuCgroup{dir: filepath.Join(hierarchy, name), v2: isCgroupV2(hierarchy)}
	if err := os.Mkdir(g.dir, 0o755); err != nil {
		return nil, fmt.Errorf("CPU quotas need root and a writable %s: %w", cgroupRoot, err)
	}
	file, weight := "cpu.shares", "3072"
	if g.v2 {
		file, weight = "cpu.weight", "300"
	}
	if err := errors.Join(g.write(file, weight), g.setQuota(noQuota)); err != nil {
		_ = g.remove() // The first error is the cause.
		return nil, fmt.Errorf("%w; enable the cpu controller, with cgroup v2 in %s/cgroup.subtree_control", err, cgroupRoot)
	}
	return g, nil
}

// add moves a process with all its threads into the cgroup.
func (g *cpuCgroup) add(pid int) error {
	return g.write("cgroup.procs", strconv.Itoa(pid))
}

func (g *cpuCgroup) setQuota(millicores float64) error {
	file, quota := "cpu.cfs_quota_us", "-1"
	if g.v2 {
		file, quota = "cpu.max", "max"
	}
	if millicores != noQuota {
		quota = fmt.Sprintf("%.0f", millicores*quotaPeriodMicros/1000)
	}
	return g.write(file, quota)
}

// write sets a control file. It never creates one, so a directory that is no cgroup gives an error.
func (g *cpuCgroup) write(name, value string) error {
	file, err := os.OpenFile(filepath.Join(g.dir, name), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	return errors.Join(err, file.Close())
}

func (g *cpuCgroup) remove() error {
	return os.Remove(g.dir)
}
