//go:build !linux

package httpserver

import "net"

// whenReadable starts read at once. It then blocks in a goroutine of its own.
func whenReadable(_ net.Conn, read func()) (startNow func()) {
	go read()
	return func() {}
}
