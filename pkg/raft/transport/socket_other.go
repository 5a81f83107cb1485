//go:build !linux

package transport

import "net"

// unacknowledgedBytes returns 0 on this system, so bytes count as moved once the kernel has accepted them.
func unacknowledgedBytes(net.Conn) int { return 0 }
