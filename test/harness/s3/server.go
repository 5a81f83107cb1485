package s3

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
)

// The server's bucket and its static keys.
const (
	Bucket    = "backups"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Options configure a server. The zero value serves HTTP on a free loopback port.
type Options struct {
	// Host is the IP address to listen on.
	Host string
	Port int
	// TLS serves HTTPS with a self-signed certificate.
	TLS bool
	// Domain lets clients address the bucket as BUCKET.DOMAIN.
	Domain string
	// Wrap is a command that execs the server, such as nsenter with its flags.
	Wrap []string
	// Root is the folder for buckets. It needs extended attributes. Default: a temporary folder.
	Root string
}

// Server is a running S3 server.
type Server struct {
	// Endpoint is the server's URL. With TLS, CAFile verifies it.
	Endpoint, CAFile string
	// Dir holds the bucket's objects as files.
	Dir string

	process *os.Process
	exited  chan struct{}
}

// Start runs a server until the test ends.
func Start(tb testing.TB, o Options) *Server {
	tb.Helper()
	binary := Binary(tb)
	dir := tb.TempDir()
	o.Host = cmp.Or(o.Host, "127.0.0.1")
	o.Root = cmp.Or(o.Root, filepath.Join(dir, "data"))
	if o.Port == 0 {
		o.Port = harness.Ports(tb, 1)
	}
	address := net.JoinHostPort(o.Host, strconv.Itoa(o.Port))
	s := &Server{Endpoint: "http://" + address, Dir: filepath.Join(o.Root, Bucket), exited: make(chan struct{})}
	check(tb, os.MkdirAll(s.Dir, 0o750))
	args := slices.Concat(o.Wrap, []string{binary, "--port", address, "--quiet"})
	if o.Domain != "" {
		args = append(args, "--virtual-domain", o.Domain)
	}
	if o.TLS {
		s.Endpoint = "https://" + address
		s.CAFile = filepath.Join(dir, "tls.crt")
		key := filepath.Join(dir, "tls.key")
		writeCertificate(tb, o.Host, s.CAFile, key)
		args = append(args, "--cert", s.CAFile, "--key", key)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	check(tb, err)
	defer log.Close()
	cmd := exec.CommandContext(tb.Context(), args[0], append(args[1:], "posix", o.Root)...)
	cmd.Env = []string{"ROOT_ACCESS_KEY=" + AccessKey, "ROOT_SECRET_KEY=" + SecretKey, "PATH=" + os.Getenv("PATH")}
	cmd.Stdout = log
	cmd.Stderr = log
	check(tb, cmd.Start())
	s.process = cmd.Process
	go func() {
		_ = cmd.Wait() // Stop kills it.
		close(s.exited)
	}()
	tb.Cleanup(s.Stop)
	deadline := time.Now().Add(time.Minute)
	for !s.listens(o, address) {
		if time.Now().After(deadline) {
			out, _ := os.ReadFile(log.Name())
			tb.Fatalf("the S3 server doesn't listen on %s:\n%s", address, out)
		}
		time.Sleep(20 * time.Millisecond)
	}
	return s
}

// listens reports whether the port is open. A wrapped server may be in another
// network namespace, so its socket table is read instead.
func (s *Server) listens(o Options, address string) bool {
	if len(o.Wrap) > 0 {
		sockets, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", s.process.Pid))
		// Each row has the local port in hex, the remote address, and the state. 0A is LISTEN.
		return strings.Contains(string(sockets), fmt.Sprintf(":%04X 00000000:0000 0A", o.Port))
	}
	conn, err := (&net.Dialer{Timeout: time.Second}).Dial("tcp", address)
	return err == nil && conn.Close() == nil
}

// Stop kills the server. A second call does nothing.
func (s *Server) Stop() {
	_ = s.process.Kill() // It may have exited.
	<-s.exited
}

func writeCertificate(tb testing.TB, host, certificateFile, keyFile string) {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(tb, err)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.ParseIP(host)}, IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(tb, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(tb, err)
	check(tb, os.WriteFile(certificateFile,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600))
	check(tb, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}
