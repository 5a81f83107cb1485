package main

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// defaultDelay is the time that a message takes between distant members, in each direction.
const defaultDelay = 50 * time.Millisecond

// A delayed connection holds at most maxDelayedChunks reads of delayedChunkBytes in each direction.
const (
	delayedChunkBytes = 64 << 10
	maxDelayedChunks  = 1024
)

// advertise returns the address at which the other members reach the member that listens at address. If the cluster
// has a delay, that is a proxy in this process, which lasts until the cluster is removed.
func (c *cluster) advertise(address string) (string, error) {
	if c.delay == 0 {
		return address, nil
	}
	proxyAddress, err := takePort()
	if err != nil {
		return "", err
	}
	listener, err := net.Listen("tcp", proxyAddress)
	if err != nil {
		return "", err
	}
	c.proxies = append(c.proxies, listener)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // The cluster was removed.
			}
			go proxyWithDelay(conn, address, c.delay)
		}
	}()
	return proxyAddress, nil
}

// proxyWithDelay connects conn to address, until either side closes.
func proxyWithDelay(conn net.Conn, address string, delay time.Duration) {
	defer conn.Close()
	member, err := net.DialTimeout("tcp", address, opTimeout)
	if err != nil {
		return // The member doesn't listen yet, and its peer will dial again.
	}
	var copying sync.WaitGroup
	copying.Go(func() { copyWithDelay(member, conn, delay) })
	copyWithDelay(conn, member, delay)
	copying.Wait()
}

// copyWithDelay writes each byte of from to to, delay after it has arrived, and then closes to. It keeps reading
// meanwhile, so the delay doesn't limit the bandwidth.
func copyWithDelay(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, maxDelayedChunks)
	go func() {
		defer close(chunks)
		buffer := make([]byte, delayedChunkBytes)
		for {
			n, err := from.Read(buffer)
			if n > 0 {
				chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
			}
			if err != nil {
				return
			}
		}
	}()
	defer to.Close()
	for next := range chunks {
		time.Sleep(time.Until(next.due))
		if _, err := to.Write(next.data); err != nil {
			_ = from.Close() // That ends the reader, and with it this loop.
		}
	}
}
