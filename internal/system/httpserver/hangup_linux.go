package httpserver

import "golang.org/x/sys/unix"

// socketHungUp reports whether the peer has closed or reset a TCP socket, even if input is still unread.
func socketHungUp(fd uintptr) bool {
	// poll reports a reset without being asked. After an error, the client counts as present.
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return err == nil && ready > 0
}
