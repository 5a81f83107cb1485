//go:build !linux

package client

import "syscall"

// setSocketOptions does nothing, because the options exist only on Linux. The request's own
// timeout ends a wait for unacknowledged data.
func setSocketOptions(_, _ string, _ syscall.RawConn) error { return nil }
