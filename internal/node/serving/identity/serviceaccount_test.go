package identity

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func claim(name string, value any) func(map[string]any) {
	return func(claims map[string]any) { claims[name] = value }
}

// valid sets a token's times, in seconds from the fixture's time.
func (f *fixture) valid(from, to int64) func(map[string]any) {
	now := f.now.Unix()
	return func(c map[string]any) { c["iat"], c["nbf"], c["exp"] = now+from, now+from, now+to }
}

func TestEveryAlgorithmOfTheAPIServer(t *testing.T) {
	keys := make(map[string]crypto.Signer)
	var err error
	keys["RS256"], err = rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	for name, curve := range map[string]elliptic.Curve{
		"ES256": elliptic.P256(), "ES384": elliptic.P384(), "ES512": elliptic.P521(),
	} {
		keys[name], err = ecdsa.GenerateKey(curve, rand.Reader)
		check(t, err)
	}
	for name, key := range keys {
		issuer := identitytest.WithKey(t, name, key)
		f := newFixture(t, func(o *Options) { o.File = issuer.File })
		token := issuer.Token(account, claim("jti", "id"), f.valid(0, 600))
		if c := f.accepts(withBearer(token), checkout); c.TokenID != "id" || c.Pod != "checkout-0" || !c.Issued.Equal(f.now) {
			t.Errorf("%s: the caller is %+v", name, c)
		}
		parts := strings.Split(token, ".")
		parts[1] = strings.Split(issuer.Token("shop/other"), ".")[1]
		f.refuses(withBearer(strings.Join(parts, ".")), Signature)
	}
}

func TestBadTokensCostNoSignatureCheckAndAreNotCached(t *testing.T) {
	f := newFixture(t)
	for cause, edits := range map[Cause][]func(map[string]any){
		Audience:    {claim("aud", identitytest.Name), claim("aud", "cfg.other.svc"), claim("aud", []string{})},
		Issuer:      {claim("iss", "https://other.example"), claim("iss", "")},
		Lifetime:    {f.valid(0, 90_001), f.valid(0, 365*86400), claim("iat", -1<<61)},
		NotYetValid: {claim("iat", f.now.Unix()+600), claim("nbf", f.now.Unix()+600)},
		Malformed: {
			claim("exp", nil), claim("iat", nil), claim("nbf", nil), claim("exp", "soon"), claim("kubernetes.io", nil),
			claim("sub", "system:serviceaccount:shop:other"), claim("jti", strings.Repeat("x", 254)),
		},
	} {
		for _, edit := range edits {
			f.refuses(withBearer(f.issuer.Token(account, edit)), cause)
		}
	}
	_, rest, _ := strings.Cut(f.issuer.Token(account), ".")
	for _, algorithm := range []string{"none", "HS256"} {
		header := fmt.Appendf(nil, `{"alg":%q,"kid":%q}`, algorithm, f.issuer.KeyID)
		f.refuses(withBearer(base64.RawURLEncoding.EncodeToString(header)+"."+rest), Malformed)
	}
	f.refuses(withBearer(f.issuer.Token("shop/a/b")), Malformed)
	f.refuses(withBearer(".."), Malformed)
	if s := f.Status(); s.Verifications != 0 || s.CachedTokens != 0 {
		t.Errorf("status %+v", s)
	}
	f.accepts(withBearer(f.issuer.Token(account, f.valid(0, 90_000))), checkout)
}

func TestClocksMayDifferByAMinute(t *testing.T) {
	f := newFixture(t)
	f.accepts(withBearer(f.issuer.Token(account, f.valid(60, 660))), checkout)
	err := f.refuses(withBearer(f.issuer.Token(account, f.valid(61, 661))), NotYetValid)
	if !strings.Contains(err.Detail, formatTime(f.now)) ||
		!strings.Contains(err.Detail, formatTime(f.now.Add(61*time.Second))) {
		t.Errorf("the error lacks a time: %v", err)
	}
	late := withBearer(f.issuer.Token(account, f.valid(-659, -59)))
	f.accepts(late, checkout)
	f.now = f.now.Add(time.Second)
	f.refuses(late, Expired)
}

func TestRecreatedAccountKeepsItsName(t *testing.T) {
	f := newFixture(t)
	before, after := f.accepts(withBearer(f.issuer.Token(account)), checkout),
		f.accepts(withBearer(f.issuer.Token(account)), checkout)
	if before.UID == after.UID {
		t.Errorf("both have the UID %q", before.UID)
	}
}

func TestRevocationReachesCachedTokens(t *testing.T) {
	f := newFixture(t)
	older, newer := withBearer(f.issuer.Token(account, f.valid(-10, 600))), withBearer(f.issuer.Token(account))
	for _, r := range []access.Revocation{
		{PodUID: f.accepts(older, checkout).PodUID},
		{Who: checkout, IssuedBefore: f.now},
	} {
		f.policy = f.policy.With("", &access.Document{Revocations: []access.Revocation{r}})
		f.refuses(older, Revoked)
		f.accepts(newer, checkout)
	}
}

func TestKeyRotationAndWithdrawal(t *testing.T) {
	f, next := newFixture(t), identitytest.New(t)
	older, newer := f.issuer.Token(account), next.Token(account)
	f.refuses(withBearer(newer), UnknownKey)
	if at := f.Status().UnknownKeyTime; !at.Equal(f.now) {
		t.Errorf("UnknownKeyTime = %v", at)
	}
	f.publish(func(file *admin.IdentityFile) { file.Keys = append(file.Keys, next.Key) })
	f.accepts(withBearer(older), checkout)
	f.accepts(withBearer(newer), checkout)

	changed, before := f.Changed(), f.trust.Load().keys
	f.publish(func(file *admin.IdentityFile) { file.Keys[0] = next.Key })
	select {
	case <-changed:
	default:
		t.Error("Changed stays open")
	}
	if _, err := f.identifyJWT(&trust{keys: before}, older, sha256.Sum256([]byte(older)), f.now); err != nil {
		t.Fatalf("a verification that overlaps the reload: %v", err)
	}
	f.refuses(withBearer(older), UnknownKey)
	f.accepts(withBearer(newer), checkout)
	f.publish(func(file *admin.IdentityFile) { file.Keys = nil })
	f.refuses(withBearer(newer), NoKeys)
}

func TestFormerIssuerCountsUntilItsEnd(t *testing.T) {
	f := newFixture(t)
	end := f.now.Add(time.Minute)
	f.publish(func(file *admin.IdentityFile) {
		file.Issuers = []admin.Issuer{{Name: "renamed"}, {Name: identitytest.Name, Until: end}}
	})
	former := withBearer(f.issuer.Token(account))
	if c := f.accepts(former, checkout); !c.Expires.Equal(end) {
		t.Errorf("Expires = %v, want %v", c.Expires, end)
	}
	f.now = end
	f.refuses(former, Issuer)
	f.accepts(withBearer(f.issuer.Token(account, claim("iss", "renamed"))), checkout)
}

func TestOnlySigningKeysCount(t *testing.T) {
	f, other := newFixture(t), identitytest.New(t)
	f.publish(func(file *admin.IdentityFile) {
		file.Keys = append(file.Keys, f.issuer.Key, bytes.Replace(other.Key, []byte(`"sig"`), []byte(`"x509-svid"`), 1),
			json.RawMessage(`{"kty":"future","use":"sig","kid":"a"}`),
			json.RawMessage(`{"kty":"oct","use":"sig","kid":"b","k":"AAAA"}`))
	})
	f.refuses(withBearer(other.Token(account)), UnknownKey)
	if s := f.Status(); s.FileError != "" || !slices.Equal(s.KeyIDs, []string{f.issuer.KeyID}) {
		t.Errorf("status %+v", s)
	}
}

func TestBrokenFileKeepsTheLastGoodKeys(t *testing.T) {
	f, other := newFixture(t), identitytest.New(t)
	twin := bytes.Replace(other.Key, []byte(other.KeyID), []byte(f.issuer.KeyID), 1)
	for want, content := range map[string]string{
		"expected a JSON object": "",
		"audience is required":   "{}",
		"issuers needs":          `{"audience":"a","keys":[{}]}`,
		"equals an issuer":       `{"audience":"a","issuers":[{"name":"a"}]}`,
		"use Allowed or Refused": `{"audience":"a","plaintextTokens":"yes"}`,
		"larger than":            strings.Repeat(" ", maxFileBytes+1),
		"keys[1]: another key":   fmt.Sprintf(`{"audience":"a","issuers":[{"name":"i"}],"keys":[%s,%s]}`, f.issuer.Key, twin),
	} {
		f.write(f.issuer.File, content)
		f.Reload()
		if got := f.Status().FileError; !strings.Contains(got, want) || !strings.Contains(got, f.issuer.File) {
			t.Errorf("FileError = %q, want the path and %q", got, want)
		}
		f.accepts(withBearer(f.issuer.Token(account)), checkout)
	}
	check(t, os.Remove(f.issuer.File))
	f.Reload()
	f.now = f.now.Add(23 * time.Hour)
	f.accepts(withBearer(f.issuer.Token(account, f.valid(-23*3600, 3600))), checkout)
}

func TestMissingFileIsTheNodesFaultAndIsReadLater(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, func(o *Options) { check(t, os.Remove(o.File)) })
		go f.Run(t.Context())
		r := withBearer(f.issuer.Token(account))
		f.refuses(r, NoKeys)
		f.accepts(withBearer(adminToken), access.Admin)
		changed := f.Changed()
		f.issuer.Publish()
		<-changed
		f.accepts(r, checkout)
		if err := f.Status().FileError; err != "" {
			t.Error(err)
		}
	})
}

func TestCacheIsBoundedAndAHitAllocatesNothing(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.CachedTokens = 4 })
	for range 10 {
		r := withBearer(f.issuer.Token(account))
		f.accepts(r, checkout)
		f.Reload()
		if n := testing.AllocsPerRun(20, func() { _, _ = f.Identify(CredentialsOf(r), f.policy) }); n != 0 {
			t.Fatalf("%v allocations", n)
		}
	}
	if s := f.Status(); s.CachedTokens != 4 || s.Verifications != 10 {
		t.Errorf("status %+v", s)
	}
}

func TestOverloadSparesKnownTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		known, fresh := withBearer(f.issuer.Token(account)), withBearer(f.issuer.Token(account))
		f.accepts(known, checkout)
		for range cap(f.verifySlots) {
			f.verifySlots <- struct{}{}
		}
		for range maxPending {
			go func() { _, _ = f.Identify(CredentialsOf(withBearer("a.b.c")), f.policy) }()
		}
		synctest.Wait()
		f.refuses(fresh, Overload)
		f.accepts(known, checkout)
		f.accepts(withBearer(adminToken), access.Admin)
		<-f.verifySlots
		synctest.Wait()
		f.accepts(fresh, checkout)
	})
}
