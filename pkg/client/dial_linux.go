package client

import "syscall"

const (
	// tcpUserTimeout is the socket option TCP_USER_TIMEOUT, which package syscall lacks on amd64.
	tcpUserTimeout = 0x12
	// tcpNotSentLowat is the socket option TCP_NOTSENT_LOWAT.
	tcpNotSentLowat = 0x19

	// deadPeerTimeout is how long a connection survives without an acknowledgement from its peer. A request that
	// is sent on an idle connection just before keep-alive gives up restarts the clock, so the worst case is
	// twice as long.
	deadPeerTimeout = keepAliveIdle + keepAliveCount*keepAliveInterval
)

// setSocketOptions limits how long sent data may stay unacknowledged (RFC 5482). TCP sends no
// keep-alive probes meanwhile, and would retransmit for a quarter of an hour. It also applies unsentBytes.
func setSocketOptions(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		// A sandbox may lack an option. The request's own timeout then ends the wait.
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(deadPeerTimeout.Milliseconds()))
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, unsentBytes)
	})
}
