package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// unacknowledgedBytes returns how many written bytes the peer's machine has not acknowledged, or 0 if conn is no open
// socket.
func unacknowledgedBytes(conn net.Conn) int {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	var bytes uint32
	// Both calls leave bytes at 0 if they fail.
	_ = raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ) })
	return int(bytes)
}
