package pki

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// leafOf returns a certificate of 100 hours with its chain. Unlike CA.Issue, it may outlast its CA.
func leafOf(t *testing.T, issuer *CA) Pair {
	t.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "leaf"}, NotBefore: startTime, NotAfter: startTime.Add(100 * time.Hour),
	}
	pair, err := issue(template, issuer.certificate, issuer.signer)
	if err != nil {
		t.Fatal(err)
	}
	pair.Certificate = append(pair.Certificate, issuer.Pair.Certificate...)
	return pair
}

func TestNotAfterIsEarliestInChain(t *testing.T) {
	const short, long = 50 * time.Hour, 1000 * time.Hour
	for name, c := range map[string]struct {
		root, intermediate, want time.Duration
		hasBundle                bool
	}{
		"the leaf":                          {long, long, 100 * time.Hour, true},
		"the intermediate":                  {long, short, short, true},
		"the root":                          {short, long, short, true},
		"the intermediate without a bundle": {long, short, short, false},
	} {
		root := suppliedCA(t, startTime, c.root, nil)
		// A CA that is about to leave the bundle is no part of the chain.
		unrelated := suppliedCA(t, startTime, 20*time.Hour, nil)
		dir := t.TempDir()
		put(t, dir, leafOf(t, suppliedCA(t, startTime, c.intermediate, root)), ca{unrelated}, ca{root})
		if !c.hasBundle {
			if err := os.Remove(filepath.Join(dir, FileCABundle)); err != nil {
				t.Fatal(err)
			}
		}
		store, err := Open(Options{Dir: dir, Now: newClock().now})
		if err != nil {
			t.Fatal(err)
		}
		if got := store.Current().NotAfter().Sub(startTime); got != c.want {
			t.Errorf("%s expires first: NotAfter is after %v, want %v", name, got, c.want)
		}
	}
}

func TestExpiryWarningNamesCA(t *testing.T) {
	root := suppliedCA(t, startTime, 50*time.Hour, nil)
	dir := t.TempDir()
	put(t, dir, leafOf(t, root), ca{root})
	s := open(t, dir, nil)
	s.clock.set(startTime.Add(49 * time.Hour))
	s.Reload()
	if got := s.log.String(); !strings.Contains(got, "expires soon") || !strings.Contains(got, "CN=root") {
		t.Errorf("got the log %q, want a warning that names the CA", got)
	}
}
