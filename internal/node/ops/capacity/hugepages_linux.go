package capacity

import (
	"runtime/debug"
	"strings"
	"syscall"
	"unsafe"
)

const (
	// minHugePageSnapshotBytes is the smallest total size of snapshots for which the node requests huge pages.
	minHugePageSnapshotBytes = 32 << 20
	// heapPerSnapshotByte bounds the memory that startup needs for each byte of snapshots on disk. There is one
	// snapshot, or two of about the same size. The state is a third larger than its snapshot, and garbage adds
	// another 50%.
	heapPerSnapshotByte = 2
)

// PreferHugePages asks the kernel to back the heap that startup needs with transparent huge pages (2 MiB instead
// of 4 KiB). The Go runtime doesn't request them, and many kernels provide them only on request.
//
// It allocates a placeholder of the expected size, calls madvise on it and frees it. The placeholder is never
// filled, so it takes almost no physical memory, and later allocations reuse its address range.
func PreferHugePages(snapshotsBytes int64) error {
	const minBytes = minHugePageSnapshotBytes * heapPerSnapshotByte
	bytes := int(snapshotsBytes) * heapPerSnapshotByte
	for bytes >= minBytes && !canAllocate(bytes) {
		bytes /= 2
	}
	if bytes < minBytes {
		return nil
	}
	// make may zero a new slice, which would touch all its pages. A Builder never zeroes its buffer.
	var placeholder strings.Builder
	placeholder.Grow(bytes)
	placeholder.WriteByte(0) // The address of an empty string is undefined.
	err := syscall.Madvise(unsafe.Slice(unsafe.StringData(placeholder.String()), bytes), syscall.MADV_HUGEPAGE)
	placeholder.Reset()
	debug.FreeOSMemory()
	return err
}

// canAllocate reports whether the kernel would map that many bytes for this process. The check is needed because
// a failed allocation is fatal in Go.
func canAllocate(bytes int) bool {
	probe, err := syscall.Mmap(-1, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	return err == nil && syscall.Munmap(probe) == nil
}
