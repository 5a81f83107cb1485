//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file creates the members' volumes, and breaks the disk of one member, the victim. Each fault registers
// its undo step with onHeal.

// makeVolumes gives each member a directory in memory, so that trials don't compete for a disk.
func (l *lab) makeVolumes() error {
	dir, err := os.MkdirTemp("", l.trial.Namespace+"-")
	if err != nil {
		return err
	}
	l.dataDir = dir
	l.removeOnClose(dir)
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4g,mode=700"); err != nil {
		return fmt.Errorf("mount a tmpfs at %s: %w", dir, err)
	}
	l.unmountOnClose(dir)
	for _, m := range l.members {
		m.volume = filepath.Join(dir, m.name)
		if err := os.Mkdir(m.volume, 0o700); err != nil {
			return err
		}
		if !l.trial.needsLoopDevices() {
			continue
		}
		if err := l.mountLoopDevice(m.volume); err != nil {
			return err
		}
	}
	return nil
}

// mountLoopDevice mounts 1 GiB of ext4, the operator's default size.
func (l *lab) mountLoopDevice(dir string) error {
	image := dir + ".img"
	err := execute("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1", image, "1g")
	if err != nil {
		return err
	}
	l.unmountOnClose(dir)
	return execute("mount", "-o", "loop,noinit_itable", image, dir)
}

func freezeDisk(_ context.Context, l *lab) error {
	l.onHeal(func() error { return execute("fsfreeze", "--unfreeze", l.victim.volume) })
	return execute("fsfreeze", "--freeze", l.victim.volume)
}

// hangDisk limits the victim's disk writes to two bytes a second, so one block takes over half an hour.
func hangDisk(_ context.Context, l *lab) error {
	return l.throttle("blkio.throttle.write_bps_device", 2)
}

func slowDisk(_ context.Context, l *lab) error {
	// Allow two writes a second.
	return l.throttle("blkio.throttle.write_iops_device", 2)
}

// throttle moves the victim into a new cgroup, and limits the cgroup's writes to the victim's loop device.
func (l *lab) throttle(limitFile string, rate int) error {
	var volume unix.Stat_t
	if err := unix.Stat(l.victim.volume, &volume); err != nil {
		return fmt.Errorf("stat %s: %w", l.victim.volume, err)
	}
	cgroup, err := l.makeBlkioCgroup()
	if err != nil {
		return err
	}
	setRate := func(rate int) error {
		line := fmt.Sprintf("%d:%d %d", unix.Major(volume.Dev), unix.Minor(volume.Dev), rate)
		return os.WriteFile(filepath.Join(cgroup, limitFile), []byte(line), 0)
	}
	const unlimited = 0
	l.onHeal(func() error { return setRate(unlimited) })
	if err := setRate(rate); err != nil {
		return err
	}
	pid := strconv.Itoa(l.victim.process.Load().Pid)
	return os.WriteFile(filepath.Join(cgroup, "cgroup.procs"), []byte(pid), 0)
}

// makeBlkioCgroup returns the directory of a new cgroup.
func (l *lab) makeBlkioCgroup() (string, error) {
	// "ip netns exec" mounts a new /sys, which has no cgroups.
	root := filepath.Join(l.dataDir, "blkio")
	if err := os.Mkdir(root, 0o700); err != nil {
		return "", err
	}
	if err := syscall.Mount("cgroup", root, "cgroup", 0, "blkio"); err != nil {
		return "", fmt.Errorf("mount the blkio controller: %w; this fault needs a machine with cgroup v1", err)
	}
	l.unmountOnClose(root)
	cgroup := filepath.Join(root, l.trial.Namespace)
	l.removeOnClose(cgroup)
	return cgroup, os.Mkdir(cgroup, 0o755)
}

// fillDisk allocates every free block to one file.
func fillDisk(_ context.Context, l *lab) error {
	const blockSize = 4096
	file, err := os.Create(filepath.Join(l.victim.volume, "filler"))
	if err != nil {
		return err
	}
	defer file.Close()
	l.onHeal(func() error { return os.Remove(file.Name()) })
	var size int64
	// Halve the step whenever it doesn't fit, until not even a block does.
	for step := int64(64 << 20); step >= blockSize; {
		err := syscall.Fallocate(int(file.Fd()), 0, size, step)
		switch {
		case err == nil:
			size += step
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
		case errors.Is(err, syscall.EINTR):
			continue // Try the same step again.
		default:
			return fmt.Errorf("grow %s: %w", file.Name(), err)
		}
	}
	return nil
}
