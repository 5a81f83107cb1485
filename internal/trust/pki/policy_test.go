package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

// shortPolicy has lifetimes so short that a month covers several renewals.
var shortPolicy = Policy{
	CALifetime:   30 * 24 * time.Hour,
	LeafLifetime: 6 * 24 * time.Hour,
	Overlap:      24 * time.Hour,
	Skew:         time.Hour,
}

// wantedNodes asks for certificates of nodes a, b and c, and of the operator.
func wantedNodes() map[string]Request {
	wanted := map[string]Request{"operator": {Identities: []Identity{{Cluster: "c1", Role: RoleOperator}}}}
	for _, name := range []string{"a", "b", "c"} {
		r := nodeOf("c1", name)
		r.DNSNames = []string{name + ".example.org", "example.org"}
		wanted[name] = r
	}
	return wanted
}

// reader is a certificate holder that reloads its files from time to time.
type reader struct {
	name     string
	material *Material
	// due is when it reads again.
	due time.Time
}

// The test runs through many renewals of the CA and the leaves. Readers reload late, by up to the policy's
// Overlap. Each reader verifies every other reader's certificate after each reload, and every six hours.
func TestRenewalsPreserveMutualTrust(t *testing.T) {
	seeds := uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 1))
		var state State
		var readers []*reader
		wanted := wantedNodes()
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			readers = append(readers, &reader{name: name, due: startTime})
		}
		authorities, leaves := map[string]bool{}, map[string]bool{}
		keeperDue, together := startTime, 0
		for hour := range 60 * 24 {
			now := startTime.Add(time.Duration(hour) * time.Hour)
			if !keeperDue.After(now) {
				var err error
				if state, err = shortPolicy.Next(now, state, wanted); err != nil {
					t.Fatal(err)
				}
				keeperDue = now.Add(time.Duration(1+random.IntN(20)) * time.Hour)
			}
			if len(state.CAs) > 1 {
				together++
			}
			for _, a := range state.CAs {
				authorities[string(a.Certificate)] = true
			}
			leaves[string(state.Leaves["a"].Certificate)] = true
			changed := false
			for _, r := range readers {
				if r.due.After(now) {
					continue
				}
				changed = true
				own := state.Leaves[r.name]
				material, err := parseMaterial("kept", pemFiles{own.Certificate, own.Key, state.Bundle()}, now)
				if err != nil {
					t.Fatalf("seed %d, hour %d: %s can't read the state: %v", seed, hour, r.name, err)
				}
				r.material = material
				r.due = now.Add(time.Duration(1+random.IntN(22)) * time.Hour)
			}
			if !changed && hour%6 != 0 {
				continue
			}
			for _, from := range readers {
				for _, to := range readers {
					if err := verifyPeer(from, to, now); err != nil {
						t.Fatalf("seed %d, hour %d: %s refuses %s: %v", seed, hour, from.name, to.name, err)
					}
				}
			}
		}
		if len(authorities) < 3 || len(leaves) < 12 || together > 5*24*(len(authorities)-1) {
			t.Errorf("seed %d: %d authorities and %d certificates in 60 days, and more than one authority was trusted for %d hours",
				seed, len(authorities), len(leaves), together)
		}
	}
}

// verifyPeer has one reader verify the certificate that another presents.
func verifyPeer(from, to *reader, now time.Time) error {
	s := &Store{options: Options{Now: func() time.Time { return now }}}
	s.current.Store(from.material)
	return s.verifyServer(tls.ConnectionState{PeerCertificates: []*x509.Certificate{to.material.Certificate.Leaf}})
}

func TestNothingIsIssuedBeforeItIsDue(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	if len(state.CAs) != 1 || len(state.Leaves) != 4 {
		t.Fatalf("%d authorities and %d certificates are kept", len(state.CAs), len(state.Leaves))
	}
	for day := range 60 {
		next, err := DefaultPolicy.Next(startTime.Add(time.Duration(day)*24*time.Hour), state, wantedNodes())
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(next, state) {
			t.Fatalf("something is issued on day %d", day)
		}
	}
	next, err := DefaultPolicy.Next(startTime.Add(60*24*time.Hour+time.Minute), state, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	for name := range state.Leaves {
		if bytes.Equal(next.Leaves[name].Certificate, state.Leaves[name].Certificate) {
			t.Errorf("the certificate of %s isn't renewed after two thirds of its life", name)
		}
	}
	if !reflect.DeepEqual(next.CAs, state.CAs) {
		t.Error("the authority is another one")
	}
}

func TestNextReissuesOnlyInvalidLeaf(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	stranger := newAuthority(t)
	for name, change := range map[string]func(State, map[string]Request){
		"another DNS name": func(_ State, w map[string]Request) { r := w["a"]; r.DNSNames = []string{"other"}; w["a"] = r },
		"another identity": func(_ State, w map[string]Request) { w["a"] = nodeOf("c2", "a") },
		"half a certificate": func(k State, _ map[string]Request) {
			k.Leaves["a"] = Pair{k.Leaves["a"].Certificate[:100], k.Leaves["a"].Key}
		},
		"another's key": func(k State, _ map[string]Request) {
			k.Leaves["a"] = Pair{k.Leaves["a"].Certificate, k.Leaves["b"].Key}
		},
		"gone":                 func(k State, _ map[string]Request) { delete(k.Leaves, "a") },
		"of another authority": func(k State, w map[string]Request) { k.Leaves["a"] = stranger.issue(t, w["a"]) },
	} {
		damaged, wanted := State{CAs: state.CAs, Leaves: maps.Clone(state.Leaves)}, wantedNodes()
		change(damaged, wanted)
		next, err := DefaultPolicy.Next(startTime.Add(time.Hour), damaged, wanted)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		leaf := parseLeaf(next.Leaves["a"])
		if leaf == nil || !matchesRequest(leaf, wanted["a"]) ||
			bytes.Equal(next.Leaves["a"].Certificate, damaged.Leaves["a"].Certificate) {
			t.Errorf("%s: the certificate is not reissued", name)
		}
		if !reflect.DeepEqual(next.Leaves["b"], state.Leaves["b"]) || !reflect.DeepEqual(next.CAs, state.CAs) {
			t.Errorf("%s: another certificate was reissued", name)
		}
	}
	delete(state.Leaves, "c")
	fewer := wantedNodes()
	delete(fewer, "c")
	if next, err := DefaultPolicy.Next(startTime.Add(time.Hour), state, fewer); err != nil || len(next.Leaves) != 3 {
		t.Errorf("without c: %d certificates, %v", len(next.Leaves), err)
	}
}

// A machine's clock was ahead when the certificates were made, and was put right.
func TestNextReissuesPostdatedCertificates(t *testing.T) {
	for what, at := range map[string]time.Duration{"all of it": 0, "the certificates alone": -60 * 24 * time.Hour} {
		state := State{}
		for _, now := range []time.Time{startTime.Add(at), startTime.Add(30 * 24 * time.Hour)} {
			var err error
			if state, err = DefaultPolicy.Next(now, state, wantedNodes()); err != nil {
				t.Fatal(err)
			}
		}
		now := startTime.Add(-24 * time.Hour)
		next, err := DefaultPolicy.Next(now, state, wantedNodes())
		if err != nil {
			t.Fatal(err)
		}
		var readers []*reader
		for name, leaf := range next.Leaves {
			material, err := parseMaterial("kept", pemFiles{leaf.Certificate, leaf.Key, next.Bundle()}, now)
			if err != nil {
				t.Fatalf("%s: %s can't use the state: %v", what, name, err)
			}
			readers = append(readers, &reader{name: name, material: material})
		}
		for _, from := range readers {
			for _, to := range readers {
				if err := verifyPeer(from, to, now); err != nil {
					t.Fatalf("%s: %s refuses %s: %v", what, from.name, to.name, err)
				}
			}
		}
		if again, err := DefaultPolicy.Next(now.Add(time.Minute), next, wantedNodes()); err != nil ||
			!reflect.DeepEqual(again, next) {
			t.Errorf("%s: a minute later it is issued once more (%v)", what, err)
		}
	}
}

// The clock is at 1970, so no other machine could use a certificate issued now.
func TestAClockThatIsFarBehindChangesNothing(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	if next, err := DefaultPolicy.Next(time.Unix(0, 0), state, wantedNodes()); err != nil ||
		!reflect.DeepEqual(next, state) {
		t.Errorf("something is issued in 1970 (%v)", err)
	}
}

func TestNextReportsLostCA(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	for name, authorities := range map[string][]Pair{
		"gone": nil, "without its key": {{Certificate: state.CAs[0].Certificate}}, "broken": {{}},
		"a certificate that may not sign": {state.Leaves["a"]},
	} {
		if _, err := DefaultPolicy.Next(startTime, State{CAs: authorities, Leaves: state.Leaves},
			wantedNodes()); !errors.Is(err, ErrCALost) {
			t.Errorf("%s: got %v, want ErrAuthorityLost", name, err)
		}
	}
}

func TestNextReplacesExpiredCA(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	now := startTime.Add(11 * 365 * 24 * time.Hour)
	next, err := DefaultPolicy.Next(now, state, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	if len(next.CAs) != 1 || bytes.Equal(next.CAs[0].Certificate, state.CAs[0].Certificate) {
		t.Fatal("an authority that has expired is still trusted")
	}
	for name, pair := range next.Leaves {
		if _, err := parseMaterial(name, pemFiles{pair.Certificate, pair.Key, next.Bundle()}, now); err != nil {
			t.Error(err)
		}
	}
}

func TestAPolicyThatContradictsItselfIsRefused(t *testing.T) {
	for i, change := range []func(*Policy){
		func(p *Policy) { p.CALifetime = 0 },
		func(p *Policy) { p.LeafLifetime = -1 },
		func(p *Policy) { p.Overlap = 0 },
		func(p *Policy) { p.Skew = -1 },
		func(p *Policy) { p.LeafLifetime = p.CALifetime / 3 },
		func(p *Policy) { p.Skew = p.LeafLifetime / 3 },
		func(p *Policy) { p.LeafLifetime = 5 * p.Overlap },
	} {
		p := DefaultPolicy
		change(&p)
		if _, err := p.Next(startTime, State{}, nil); err == nil {
			t.Error(fmt.Sprint("policy ", i, " is taken"))
		}
	}
	for _, p := range []Policy{DefaultPolicy, shortPolicy} {
		if err := p.Validate(); err != nil {
			t.Error(err)
		}
	}
}

// The renewal is requested at a time with a fraction of a second, which certificates can't store.
func TestForcedRenewalHappensOnce(t *testing.T) {
	state, err := DefaultPolicy.Next(startTime, State{}, wantedNodes())
	if err != nil {
		t.Fatal(err)
	}
	wish := startTime.Add(time.Hour + 300*time.Millisecond)
	for what, policy := range map[string]Policy{
		"certificates":      func(p Policy) Policy { p.RenewLeavesBefore = wish; return p }(DefaultPolicy),
		"another authority": func(p Policy) Policy { p.RenewCAsBefore = wish; return p }(DefaultPolicy),
	} {
		before, err := policy.Next(wish.Add(-time.Millisecond), state, wantedNodes())
		if err != nil || !reflect.DeepEqual(before, state) {
			t.Errorf("%s are made before the requested time (%v)", what, err)
		}
		after, err := policy.Next(wish, state, wantedNodes())
		if err != nil {
			t.Fatal(err)
		}
		if renewed := !reflect.DeepEqual(after.Leaves, state.Leaves); renewed != (what == "certificates") {
			t.Errorf("the request for %s renews certificates at once: %v", what, renewed)
		}
		if made := len(after.CAs) > len(state.CAs); made != (what == "another authority") {
			t.Errorf("the request for %s creates a CA: %v", what, made)
		}
		again, err := policy.Next(wish.Add(time.Minute), after, wantedNodes())
		if err != nil || !reflect.DeepEqual(again, after) {
			t.Errorf("%s are made a second time (%v)", what, err)
		}
	}
	end, ok := state.Expires(wantedNodes())
	if want := startTime.Add(DefaultPolicy.LeafLifetime); !ok || !end.Equal(want) {
		t.Errorf("the certificates end at %v, %v; want %v", end, ok, want)
	}
	delete(state.Leaves, "a")
	if _, ok := state.Expires(wantedNodes()); ok {
		t.Error("Expires succeeded although a certificate is missing")
	}
}

func TestForcedRenewalOfFutureCertificates(t *testing.T) {
	next := func(p Policy, now time.Time, state State) State {
		state, err := p.Next(now, state, wantedNodes())
		if err != nil {
			t.Fatal(err)
		}
		return state
	}
	now := startTime.Add(time.Hour)
	leaves, authorities := DefaultPolicy, DefaultPolicy
	leaves.RenewLeavesBefore = now
	authorities.RenewCAsBefore = now
	for yearsAhead, forced := range map[int]Policy{1: leaves, 20: authorities} {
		future := next(DefaultPolicy, startTime.AddDate(yearsAhead, 0, 0), next(DefaultPolicy, startTime, State{}))
		renewed := next(forced, now, future)
		if got := parseLeaf(renewed.Leaves["a"]).NotBefore; got.After(now) {
			t.Errorf("%d years ahead: NotBefore = %v, want at most %v", yearsAhead, got, now)
		}
		if again := next(forced, now.Add(time.Minute), renewed); !reflect.DeepEqual(again, renewed) {
			t.Errorf("%d years ahead: got a second renewal, want one", yearsAhead)
		}
	}
}
