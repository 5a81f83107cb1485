//go:build linux

package main

import (
	"bytes"
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

// TestASystemWithoutRootsGetsThePublicOnes runs itself again, because a process loads its roots once.
func TestASystemWithoutRootsGetsThePublicOnes(t *testing.T) {
	if os.Getenv("SSL_CERT_FILE") != os.DevNull {
		again := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		again.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
		if output, err := again.CombinedOutput(); err != nil {
			t.Errorf("%v:\n%s", err, output)
		}
		return
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	subjects := bytes.Join(pool.Subjects(), nil) //nolint:staticcheck // On Linux, it lists the system's roots too.
	for _, name := range []string{"Amazon Root CA 1", "DigiCert Global Root G2", "GTS Root R1", "ISRG Root X1"} {
		if !bytes.Contains(subjects, []byte(name)) {
			t.Errorf("the root %s is missing", name)
		}
	}
}
