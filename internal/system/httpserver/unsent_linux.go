package httpserver

import (
	"net"

	"golang.org/x/sys/unix"
)

// unsentBytes is how much unsent data blocks a write.
const unsentBytes = 32 << 10

// limitUnsent bounds the data that the kernel queues for a client that doesn't
// read. The default is up to 4 MiB, which cgroup v2 charges to the process. Data
// in flight is not limited, so distant clients keep their throughput.
func limitUnsent(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	// The connection works without the option.
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytes)
		})
	}
}
