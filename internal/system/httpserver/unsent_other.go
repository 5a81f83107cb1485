//go:build !linux

package httpserver

import "net"

// limitUnsent does nothing: only Linux charges socket buffers to a memory limit.
func limitUnsent(net.Conn) {}
