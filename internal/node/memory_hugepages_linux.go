package node

import (
	"runtime/debug"
	"strings"
	"syscall"
	"unsafe"
)

const (
	// largeSnapshots is how large snapshots are at least that huge pages are asked for.
	largeSnapshots = 32 << 20
	// heapPerSnapshots is how much memory a start takes at most for each byte of its snapshots. There
	// is one, or two of about the same size. The state takes a third more than its snapshot, and garbage
	// half as much again.
	heapPerSnapshots = 2
)

// preferHugePages has the kernel give the memory that a start needs in huge pages, 2 MiB at a
// time instead of 4 KiB. Go leaves that to the kernel, and many a kernel leaves it to the program.
//
// Go's heap hears of it by way of a piece that is as large as what will be needed. Nothing is
// written to it, so that it takes no memory, and what is allocated afterwards lies in its place.
func preferHugePages(snapshotsBytes int64) error {
	bytes := int(snapshotsBytes) * heapPerSnapshots
	for bytes >= largeSnapshots*heapPerSnapshots && !grants(bytes) {
		bytes /= 2
	}
	if bytes < largeSnapshots*heapPerSnapshots {
		return nil
	}
	// A new slice may be cleared, and so take all of its memory. A Builder never clears.
	var piece strings.Builder
	piece.Grow(bytes)
	piece.WriteByte(0) // Where an empty string lies is undefined.
	err := syscall.Madvise(unsafe.Slice(unsafe.StringData(piece.String()), bytes), syscall.MADV_HUGEPAGE)
	piece.Reset()
	debug.FreeOSMemory()
	return err
}

// grants tells whether the kernel would give this process so much memory. Go ends the process
// if it doesn't get what it asks for.
func grants(bytes int) bool {
	probe, err := syscall.Mmap(-1, 0, bytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	return err == nil && syscall.Munmap(probe) == nil
}
