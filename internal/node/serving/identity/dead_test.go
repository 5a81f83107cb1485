package identity

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

func (f *fixture) keepsRevocation(r access.Revocation, tokens ...access.Token) bool {
	stored := &access.Document{Tokens: tokens, Revocations: []access.Revocation{r}}
	return len(f.WithoutDead(stored).Revocations) == 1
}

func TestWithoutDeadRevocations(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		who, podUID string
		age         time.Duration
		want        bool
	}{
		// The lifetime of 25 hours may be raised to a year.
		{checkout, "", 2 * day, true},
		{checkout, "", year + time.Minute, true},
		{checkout, "", year + day, false},
		{"serviceaccounts:shop", "", year - day, true},
		{"serviceaccounts:shop", "", year + day, false},
		{"", "uid", year - day, true},
		{"", "uid", year + day, false},
		{"person:alice@example.com", "", 25 * time.Hour, true},
		{"person:alice@example.com", "", 2 * day, false},
		{"team:sre", "", 25 * time.Hour, true},
		{"team:sre", "", 2 * day, false},
		{"token:deleted", "", year - day, true},
		{"token:deleted", "", year + day, false},
		{"user:deploy", "", 20 * year, true},
		{"configsets:pay", "", 20 * year, true},
	} {
		r := access.Revocation{Who: c.who, PodUID: c.podUID, IssuedBefore: f.now.Add(-c.age)}
		if got := f.keepsRevocation(r); got != c.want {
			t.Errorf("WithoutDead keeps %q %q after %v: got %t, want %t", c.who, c.podUID, c.age, got, c.want)
		}
	}
	if !f.keepsRevocation(access.Revocation{PodUID: "uid"}) {
		t.Error("WithoutDead dropped the revocation of all tokens of a pod")
	}
}

func TestWithoutDeadHonorsLongAccountLifetime(t *testing.T) {
	f := newFixture(t)
	f.publish(func(file *admin.IdentityFile) { file.TokenLifetimeMaxSeconds = int64((3 * year).Seconds()) })
	for age, want := range map[time.Duration]bool{2 * year: true, 4 * year: false} {
		if got := f.keepsRevocation(access.Revocation{Who: checkout, IssuedBefore: f.now.Add(-age)}); got != want {
			t.Errorf("WithoutDead keeps a revocation after %v: got %t, want %t", age, got, want)
		}
	}

	f.write(f.issuer.File, "not JSON")
	f.Reload()
	if !f.keepsRevocation(access.Revocation{Who: checkout, IssuedBefore: f.now.Add(-4 * year)}) {
		t.Error("WithoutDead dropped a revocation while the identity file was unreadable")
	}
}

func TestWithoutDeadStoreTokens(t *testing.T) {
	f := newFixture(t)
	_, revoked := access.NewToken("ci", f.now.Add(-5*year), f.now.Add(time.Second))
	_, expired := access.NewToken("ci", f.now.Add(-5*year), f.now)
	_, newer := access.NewToken("ci", f.now.Add(-day), f.now.Add(day))
	r := access.Revocation{Who: "token:ci", IssuedBefore: f.now.Add(-4 * year)}
	if !f.keepsRevocation(r, newer, revoked) {
		t.Error("WithoutDead dropped the revocation of an unexpired token")
	}

	stored := &access.Document{Tokens: []access.Token{expired, newer}, Revocations: []access.Revocation{r}}
	got := f.WithoutDead(stored)
	if len(got.Tokens) != 1 || got.Tokens[0] != newer || len(got.Revocations) != 0 {
		t.Errorf("WithoutDead = %+v, want only the newer token", got)
	}
	if stored.Tokens[0] != expired || stored.Revocations[0] != r {
		t.Errorf("WithoutDead changed its argument to %+v", stored)
	}
}
