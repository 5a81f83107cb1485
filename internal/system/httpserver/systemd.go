package httpserver

import (
	"log/slog"
	"net"
	"os"
	"time"
)

// NotifyReady notifies systemd that the program is ready, if it runs in a unit of Type=notify.
func NotifyReady(log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", socket) // Go and systemd both write an abstract socket with @.
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second)) // It fails only on a closed connection.
		_, err = conn.Write([]byte("READY=1"))
	}
	if err != nil {
		log.Warn("can't tell systemd that the program is ready", "error", err)
	}
}
