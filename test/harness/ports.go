package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// Localhost is the host of every address that a test doesn't place elsewhere.
const Localhost = "127.0.0.1"

// Tests take their ports from this range. It is below the default ephemeral ports of Linux (from 32768) and macOS
// (from 49152), so neither an outgoing connection nor a listener on port 0 takes a port while its server is down.
const (
	firstPort = 21_000
	lastPort  = 29_999
)

// DevPorts is how many consecutive ports "node dev" needs, from its --base-port on.
const DevPorts = 23

// portAttempts limits the search for free ports.
const portAttempts = 100

// Address returns an address of Localhost for a server that listens later, or that restarts. See [Ports].
// A server that the test itself opens once needs no reservation: it listens on port 0.
func Address(t testing.TB) string {
	t.Helper()
	return AddressOn(t, Localhost)
}

// AddressOn is like Address, for another host.
func AddressOn(t testing.TB, host string) string {
	t.Helper()
	return net.JoinHostPort(host, strconv.Itoa(Ports(t, 1)))
}

// Ports reserves count consecutive TCP ports until the test ends, and returns the first. Meanwhile no other call
// returns one of them, in this or any other process, even if nothing listens there.
func Ports(t testing.TB, count int) int {
	t.Helper()
	var err error
	for range portAttempts {
		first := firstPort + rand.N(lastPort-firstPort+2-count)
		var locks portLocks
		locks, err = lockPorts(first, count)
		if err == nil {
			t.Cleanup(locks.release)
			return first
		}
	}
	t.Fatalf("found no %d consecutive free ports from %d to %d: %v", count, firstPort, lastPort, err)
	return 0
}

// portLocks are UDP sockets, each of which reserves the TCP port of the same number. The kernel gives a UDP port to
// only one socket, frees it when its process dies, and still lets a server listen on the TCP port.
type portLocks []net.PacketConn

func (locks portLocks) release() {
	for _, lock := range locks {
		lock.Close()
	}
}

// lockPorts locks all count ports from first on, or none.
func lockPorts(first, count int) (portLocks, error) {
	var locks portLocks
	for port := first; port < first+count; port++ {
		lock, err := lockPort(port)
		if err != nil {
			locks.release()
			return nil, err
		}
		locks = append(locks, lock)
	}
	return locks, nil
}

// lockPort fails if the port is locked, or if a program that knows nothing of the locks listens on it.
func lockPort(port int) (net.PacketConn, error) {
	address := net.JoinHostPort(Localhost, strconv.Itoa(port))
	lock, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	// The lock comes first, so that this probe never occupies a port that another test has reserved.
	probe, err := net.Listen("tcp", address)
	if err != nil {
		lock.Close()
		return nil, err
	}
	probe.Close()
	return lock, nil
}

// RandomLoopback returns a host in 127.0.0.0/8 other than Localhost. Only Linux treats all of these as local.
func RandomLoopback() string {
	return fmt.Sprintf("127.%d.%d.%d", 10+rand.N(240), rand.N(250), 1+rand.N(250))
}
