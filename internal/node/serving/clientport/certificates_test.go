package clientport

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// The client port checks no caller against ca.crt, so it takes a new certificate
// without that file. The operations port needs it.
func TestOnlyTheOpsPortMissesARemovedCAFile(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, from, until := t.TempDir(), time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	issueFromNewCA := func() {
		authority, err := pki.NewCA("test", from, until)
		check(err)
		pair, err := authority.Issue(pki.Request{
			Identities: []pki.Identity{{Cluster: "c", Role: pki.RoleNode, Name: "a"}},
			DNSNames:   []string{"localhost"}, NotBefore: from, NotAfter: until,
		})
		check(err)
		for name, content := range map[string][]byte{
			pki.FileCertificate: pair.Certificate,
			pki.FileKey:         pair.Key,
			pki.FileCABundle:    authority.Pair.Certificate,
		} {
			check(os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
	issueFromNewCA()
	all, err := openCertificates(&Options{ClientTLS: dir, OpsTLS: dir, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	before := all.client.Current()
	issueFromNewCA()
	check(os.Remove(filepath.Join(dir, pki.FileCABundle)))
	all.client.Reload()
	all.ops.Reload()
	if all.client.Failing() || all.client.Current() == before {
		t.Error("clients get no new certificate")
	}
	if !all.ops.Failing() {
		t.Error("the operations port doesn't report the missing CA file")
	}
}
