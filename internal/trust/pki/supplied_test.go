package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

const oneDay = 24 * time.Hour

// suppliedCA is valid for a time from start. parent may be nil.
func suppliedCA(t *testing.T, start time.Time, life time.Duration, parent *CA, permitted ...string) *CA {
	t.Helper()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "root"}, NotBefore: start, NotAfter: start.Add(life),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, PermittedDNSDomains: permitted,
	}
	if parent == nil {
		parent = &CA{}
	} else {
		template.Subject.CommonName = "intermediate"
	}
	pair, err := issue(template, parent.certificate, parent.signer)
	if err != nil {
		t.Fatal(err)
	}
	pair.Certificate = append(pair.Certificate, parent.Pair.Certificate...)
	a, err := ParseCA(pair)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func expectTrusted(t *testing.T, bundle []byte, state State, now time.Time) {
	t.Helper()
	roots, err := ParseCABundle(bundle)
	if err != nil {
		t.Fatal(err)
	}
	for name, pair := range state.Leaves {
		both, err := tls.X509KeyPair(pair.Certificate, pair.Key)
		if err == nil && now.After(both.Leaf.NotAfter) {
			err = errors.New("expired")
		}
		if err == nil {
			_, err = verifyChains(parseBundle(pair.Certificate), roots, now)
		}
		if err != nil {
			t.Fatalf("%v after the start, certificate %s: %v", now.Sub(startTime), name, err)
		}
	}
}

// The cluster starts with the policy's CA, follows one that gets a new key after two
// thirds of its life, as with cert-manager, and then returns. Readers lag by one step.
func TestSuppliedCARotatesWithoutAGap(t *testing.T) {
	lives := []time.Duration{90 * oneDay, 6 * time.Hour}
	for _, life := range tier.ShortSize(lives[1:], lives) {
		p, step, wanted := DefaultPolicy, min(life/18, 12*time.Hour), wantedNodes()
		state, err := p.Next(startTime, State{}, wanted)
		if err != nil {
			t.Fatal(err)
		}
		own, supplied := state.CAs, suppliedCA(t, startTime, life, nil)
		state.Trust.Bundle = state.Bundle()
		end := startTime.Add(life * 3 / 2)
		for now := startTime; now.Before(end) || !state.Trust.Since.IsZero(); now = now.Add(step) {
			if now.Sub(supplied.certificate.NotBefore) > life*2/3 {
				supplied = suppliedCA(t, now, life, nil)
			}
			advance := func(from State) State {
				from.CAs = own
				next, err := p.Resume(now, from, wanted)
				if now.Before(end) {
					next, err = p.Follow(now, supplied.Pair, from, wanted)
				}
				if err != nil || now.After(end.Add(3*oneDay)) {
					t.Fatalf("%v after the start: %v, %d CAs", now.Sub(startTime), err, next.Trusted())
				}
				return next
			}
			next := advance(state)
			expectTrusted(t, state.Bundle(), next, now)
			expectTrusted(t, next.Bundle(), state, now)
			if !next.Trust.Since.IsZero() && !reflect.DeepEqual(advance(next), next) {
				t.Fatalf("%v after the start, a second call changes the result", now.Sub(startTime))
			}
			state = next
		}
		if !bytes.Equal(state.Bundle(), own[0].Certificate) {
			t.Errorf("with CAs of %v, %d CAs remain", life, state.Trusted())
		}
	}
}

func TestSuppliedIntermediateIsTheTrustAnchor(t *testing.T) {
	root := suppliedCA(t, startTime, 900*oneDay, nil)
	intermediate := suppliedCA(t, startTime, 400*oneDay, root)
	state, err := DefaultPolicy.Follow(startTime, intermediate.Pair, State{}, wantedNodes())
	if err != nil || !bytes.Equal(state.Bundle(), encodeCertificate(intermediate.certificate.Raw)) {
		t.Fatalf("the bundle has %d CAs, %v", state.Trusted(), err)
	}
	expectTrusted(t, state.Bundle(), state, startTime)
	expectTrusted(t, root.Pair.Certificate, state, startTime)
}

func TestUnusableSuppliedCAIsRefused(t *testing.T) {
	good := suppliedCA(t, startTime, oneDay, nil)
	leaf, err := good.Issue(Request{NotBefore: startTime, NotAfter: startTime.Add(oneDay)})
	if err != nil {
		t.Fatal(err)
	}
	for cause, pair := range map[string]Pair{
		"PEM":                  {},
		"does not match":       {good.Pair.Certificate, leaf.Key},
		"not a CA certificate": leaf,
		"valid only from":      suppliedCA(t, startTime.Add(-2*oneDay), oneDay, nil).Pair,
		"not permitted":        suppliedCA(t, startTime, oneDay, nil, "other.test").Pair,
	} {
		_, err := DefaultPolicy.Follow(startTime, pair, State{}, map[string]Request{"a": {DNSNames: []string{"cfg.test"}}})
		if !errors.Is(err, ErrCAUnusable) || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %q", err, cause)
		}
	}
}
