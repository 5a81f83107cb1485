package badgerlog

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// syncData calls fdatasync. Unlike fsync, that doesn't write the modification time to the file system's journal.
func syncData(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return err
		}
	}
}

// syncCoversMmap is true because on Linux, syncData also flushes changes made through a memory mapping of the
// file. No msync is needed.
const syncCoversMmap = true

// adviseRandom sets MADV_RANDOM on this process's mappings of f. Without it, the kernel may cache the file in
// folios of up to 2 MiB, and a sync writes a whole folio for one changed byte. Errors are ignored, because they
// only cause larger writes.
func adviseRandom(f *os.File) {
	info, err := f.Stat()
	if err != nil {
		return
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return
	}
	// Match by inode and name. On some file systems, a mapping's device number differs from the one in stat.
	advise(unix.MADV_RANDOM, func(inode, path string) bool {
		return inode == strconv.FormatUint(stat.Ino, 10) && filepath.Base(path) == info.Name()
	})
}

// pageOutTables asks the kernel to free the memory of a segment's mapped tables. It needs Linux 5.4.
func pageOutTables(dir string) {
	suffix := filepath.Join("/", logDirectory, filepath.Base(dir))
	advise(unix.MADV_PAGEOUT, func(_, path string) bool {
		return filepath.Ext(path) == ".sst" && strings.HasSuffix(filepath.Dir(path), suffix)
	})
}

// advise calls madvise on the file mappings that match. An address may have been reused
// meanwhile, so the advice must never discard data.
func advise(advice uintptr, match func(inode, path string) bool) {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(maps)) {
		// The fields are address range, permissions, offset, device, inode and path; see proc_pid_maps(5).
		fields := strings.Fields(line)
		if len(fields) < 6 || !match(fields[4], strings.Join(fields[5:], " ")) {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(fields[0], "%x-%x", &start, &end); err == nil {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, advice)
		}
	}
}

// preallocate reserves disk blocks for the first bytes of f, so that they stay writable on a full disk. It
// doesn't change the content. It does nothing if the file system lacks fallocate.
func preallocate(f *os.File, bytes int64) error {
	for {
		switch err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, bytes); err {
		case unix.EINTR:
		case unix.EOPNOTSUPP, unix.ENOSYS:
			return nil
		default:
			return err
		}
	}
}
