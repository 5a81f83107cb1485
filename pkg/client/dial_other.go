//go:build !linux

package client

import "syscall"

// setUserTimeout does nothing, because only Linux has TCP_USER_TIMEOUT. The request's own
// timeout ends a wait for unacknowledged data.
func setUserTimeout(_, _ string, _ syscall.RawConn) error { return nil }
