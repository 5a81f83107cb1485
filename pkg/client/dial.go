package client

import (
	"net"
	"time"
)

const (
	dialTimeout = 5 * time.Second

	keepAliveIdle     = 4 * time.Second
	keepAliveInterval = time.Second
	keepAliveCount    = 5
)

// NewDialer returns the dialer of the default transport, for use in an Options.HTTPClient.
// It has a timeout of 5 s. TCP keep-alive ends its connections 9 s after their host has
// vanished. On Linux, they also end when sent data stays unacknowledged for 9 s. Linux also
// queues little unsent data, so the client can distinguish a slow upload from a stalled one.
func NewDialer() *net.Dialer {
	return &net.Dialer{
		Timeout: dialTimeout,
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     keepAliveIdle,
			Interval: keepAliveInterval,
			Count:    keepAliveCount,
		},
		Control: setSocketOptions,
	}
}
