package httpserver

import "golang.org/x/sys/unix"

// tcpCloseWait is TCPS_CLOSE_WAIT of netinet/tcp_fsm.h, the state after the peer's FIN.
const tcpCloseWait = 5

// socketHungUp reports whether the peer has closed a TCP socket, even if input is still unread.
func socketHungUp(fd uintptr) bool {
	info, err := unix.GetsockoptTCPConnectionInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	return err == nil && info.State == tcpCloseWait
}
