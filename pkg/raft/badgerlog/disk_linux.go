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

// syncData makes the data of a file durable whose length hasn't changed. It
// spares the journal the time of the last change, which fsync would write.
func syncData(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return err
		}
	}
}

// syncsMapped tells that syncData also writes what was changed through a mapping of the
// file: msync is nothing else here.
const syncsMapped = true

// adviseRandom tells the kernel that a file which this process has mapped isn't read from one end to
// the other. Else the kernel may hold it in pieces of up to 2 MiB, and a sync writes the whole
// piece in which a byte was changed. Where the advice can't be given, more is written.
func adviseRandom(f *os.File) {
	info, err := f.Stat()
	if err != nil {
		return
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return
	}
	// On some file systems, a mapping's device isn't that of stat.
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
// meanwhile, so the advice must be one that never discards data.
func advise(advice uintptr, match func(inode, path string) bool) {
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(maps)) {
		// Addresses, rights, offset, device, inode and path: proc_pid_maps(5).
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

// takeRoom makes sure that the first bytes of a file can be written whatever becomes of
// the disk. What they hold stays. A file system that can't promise that is left alone.
func takeRoom(f *os.File, bytes int64) error {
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
