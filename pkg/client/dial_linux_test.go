package client_test

import (
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// dialVanishingHost returns a connection whose other end drops every packet.
func dialVanishingHost(t *testing.T) net.Conn {
	t.Helper()
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false) // Such a socket takes no filter.
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := client.NewDialer().DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	socket, err := accepted.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	dropAll := []syscall.SockFilter{{Code: syscall.BPF_RET | syscall.BPF_K}}
	err = syscall.AttachLsf(int(socket.Fd()), dropAll) //nolint:staticcheck // its successor is another module
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestDialerDetectsVanishedHost(t *testing.T) {
	tier.Long(t)
	for name, sent := range map[string]string{"idle": "", "unacknowledged data": "GET"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := dialVanishingHost(t)
			if _, err := conn.Write([]byte(sent)); err != nil {
				t.Fatal(err)
			}
			conn.SetReadDeadline(time.Now().Add(20 * time.Second))
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
				t.Errorf("Read = %v, want ETIMEDOUT within 20 s", err)
			}
		})
	}
}

// With the kernel's default buffers, the client would see the upload end at once, and then take its 6 s for silence.
func TestDialerShowsProgressOfSlowUpload(t *testing.T) {
	tier.Long(t)
	var copies atomic.Int32
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		copies.Add(1)
		readSlowly(r, 100*time.Millisecond)
		respondWritten(w, r)
	})
	c := newClient(t, client.Options{Endpoints: []string{endpoint}, AttemptTimeout: 4 * time.Second})
	if err := putLargeValue(t.Context(), c, 30*time.Second); err != nil || copies.Load() != 1 {
		t.Errorf("Put = %v after %d copies, want success after one", err, copies.Load())
	}
}
