//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A fileSystem is a kind of file system that can hold a member's data.
type fileSystem struct {
	// name is the suffix of its mkfs program, and debian is that program's package.
	name, debian string
	// magic is the type that statfs reports.
	magic uint32
}

var (
	ext4  = fileSystem{"ext4", "e2fsprogs", unix.EXT4_SUPER_MAGIC}
	xfs   = fileSystem{"xfs", "xfsprogs", unix.XFS_SUPER_MAGIC}
	btrfs = fileSystem{"btrfs", "btrfs-progs", unix.BTRFS_SUPER_MAGIC}
)

// format makes a new file that holds an empty file system.
func (f fileSystem) format(t testing.TB, image string, size int64) {
	t.Helper()
	makeSparseFile(t, image, size)
	run(t, "mkfs."+f.name, "-q", image)
}

// mount mounts the file system that is in a file.
func (f fileSystem) mount(image, at, options string) error {
	out, err := exec.Command("mount", "-t", f.name, "-o", options, image, at).CombinedOutput()
	if err != nil {
		return fmt.Errorf("mount %s from %s: %w: %s", f.name, image, err, out)
	}
	return nil
}

// requireSupport ends the test with tier.Missing unless this machine mounts the file system from a file.
func (f fileSystem) requireSupport(t testing.TB) {
	t.Helper()
	image, at := filepath.Join(t.TempDir(), "trial"), t.TempDir()
	f.format(t, image, diskBytes)
	if err := f.mount(image, at, "loop"); err != nil {
		tier.Missing(t, "needs loop devices, and %s in the kernel: %v", f.name, err)
	}
	run(t, "umount", at)
	mustSucceed(t, os.Remove(image))
}

// requireHolds fails the test unless a path is on this kind of file system.
func (f fileSystem) requireHolds(t testing.TB, path string) {
	t.Helper()
	var stat unix.Statfs_t
	mustSucceed(t, unix.Statfs(path, &stat))
	if uint32(stat.Type) != f.magic {
		t.Fatalf("%s is on a file system of type %#x, want %s (%#x)", path, uint32(stat.Type), f.name, f.magic)
	}
}

// diskPrograms returns the programs that disks with a file system need, with their packages.
func diskPrograms(data fileSystem) map[string]string {
	return map[string]string{"mount": "mount", "umount": "mount", "mkfs.xfs": xfs.debian, "mkfs." + data.name: data.debian}
}

const (
	// diskBytes is the size of one member's file system, which is in a sparse file. A member keeps a few hundred
	// MiB of it free.
	diskBytes = 1 << 30
	// outerBytes is the size of the file system that holds the members' disk image.
	outerBytes = 16 << 30
)

// disks are the members' file systems, stored back to back in one file. That file is on an outer XFS, which can
// clone it atomically.
type disks struct {
	t testing.TB
	// data is the kind of the members' file systems.
	data fileSystem
	// image is that file, and mounts are where its parts are mounted.
	image  string
	mounts []string
}

// newDisks makes disks with a file system for the members' data. They end with the
// test, and with the mount namespace at the latest.
func newDisks(t testing.TB, data fileSystem, count int) *disks {
	t.Helper()
	xfs.requireSupport(t)
	data.requireSupport(t)
	dir := t.TempDir()
	outer, outerImage := filepath.Join(dir, "outer"), filepath.Join(dir, "outer.img")
	xfs.format(t, outerImage, outerBytes)
	mustSucceed(t, os.Mkdir(outer, 0o700))
	mustSucceed(t, xfs.mount(outerImage, outer, "loop"))
	t.Cleanup(func() { run(t, "umount", outer) })
	d := &disks{t: t, data: data, image: filepath.Join(outer, "disks")}
	makeSparseFile(t, d.image, int64(count)*diskBytes)
	for i := range count {
		d.format(i)
		at := filepath.Join(dir, fmt.Sprint("disk", i))
		mustSucceed(t, os.Mkdir(at, 0o700))
		d.mounts = append(d.mounts, at)
	}
	d.mount()
	t.Cleanup(d.unmount)
	return d
}

// format puts an empty file system on a disk. Only mkfs.ext4 takes an offset, so the
// file system is made in a file of its own and cloned into its place.
func (d *disks) format(disk int) {
	d.t.Helper()
	empty := d.image + ".empty"
	d.data.format(d.t, empty, diskBytes)
	source, err := os.Open(empty)
	mustSucceed(d.t, err)
	defer source.Close()
	target, err := os.OpenFile(d.image, os.O_WRONLY, 0)
	mustSucceed(d.t, err)
	defer target.Close()
	place := unix.FileCloneRange{Src_fd: int64(source.Fd()), Src_length: diskBytes, Dest_offset: uint64(disk) * diskBytes}
	mustSucceed(d.t, unix.IoctlFileCloneRange(int(target.Fd()), &place))
	mustSucceed(d.t, os.Remove(empty))
}

// makeSparseFile makes a file that takes no space yet.
func makeSparseFile(t testing.TB, path string, size int64) {
	t.Helper()
	f, err := os.Create(path)
	if err == nil {
		err = f.Truncate(size)
		f.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (d *disks) mount() {
	d.t.Helper()
	for i, at := range d.mounts {
		options := fmt.Sprintf("loop,offset=%d,sizelimit=%d", i*diskBytes, diskBytes)
		mustSucceed(d.t, d.data.mount(d.image, at, options))
	}
}

func (d *disks) unmount() {
	d.t.Helper()
	for _, at := range d.mounts {
		run(d.t, "umount", at)
	}
}

// clone copies all disks atomically. The copy lacks any data that is only in their page cache.
func (d *disks) clone() {
	d.t.Helper()
	run(d.t, "cp", "--reflink=always", d.image, d.image+".clone")
}

// useClone replaces the disks with the clone, as if the power had been cut when the clone was taken. The disks
// must not be in use.
func (d *disks) useClone() {
	d.t.Helper()
	d.unmount()
	if err := os.Rename(d.image+".clone", d.image); err != nil {
		d.t.Fatal(err)
	}
	d.mount()
}

// moveDataTo moves a node's data directory, before its first start.
func (n *node) moveDataTo(mount string) {
	n.dir = filepath.Join(mount, "data")
	n.setFlag("--data-dir", n.dir)
}

// newClusterOn configures a cluster with one node on each disk.
func newClusterOn(t testing.TB, d *disks, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, len(d.mounts), flags...)
	for i, n := range c.nodes {
		n.moveDataTo(d.mounts[i])
	}
	return c
}
