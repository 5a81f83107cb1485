package harness

import (
	"net"
	"strconv"
	"testing"
)

func TestPortsStayReservedWhileNothingListens(t *testing.T) {
	const count = 3
	first := Ports(t, count)
	for port := first; port < first+count; port++ {
		// A server starts and stops, as in a restart.
		server, err := net.Listen("tcp", net.JoinHostPort(Localhost, strconv.Itoa(port)))
		if err != nil {
			t.Fatalf("listen on the reserved port %d: %v", port, err)
		}
		server.Close()
		// The kernel holds the lock, so another process gets the same answer.
		lock, err := lockPort(port)
		if err == nil {
			lock.Close()
			t.Errorf("lockPort(%d) succeeded for a reserved port, want an error", port)
		}
	}
}

func TestLockPortRefusesPortInUse(t *testing.T) {
	server, err := net.Listen("tcp", net.JoinHostPort(Localhost, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	port := server.Addr().(*net.TCPAddr).Port
	lock, err := lockPort(port)
	if err == nil {
		lock.Close()
		t.Errorf("lockPort(%d) succeeded for a port with a listener, want an error", port)
	}
}
