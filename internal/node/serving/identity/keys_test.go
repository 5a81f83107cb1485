package identity

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
)

func TestKeyWithoutUseCountsAndSkippedKeysAreExplained(t *testing.T) {
	var log strings.Builder
	f := newFixture(t, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	with := func(old, replacement string) json.RawMessage {
		if !bytes.Contains(f.issuer.Key, []byte(old)) {
			t.Fatalf("the key lacks %s", old)
		}
		return bytes.Replace(f.issuer.Key, []byte(old), []byte(replacement), 1)
	}
	f.publish(func(file *admin.IdentityFile) {
		file.Keys = []json.RawMessage{
			with(`"use"`, `"note"`), with(`"sig"`, `"enc"`), with(`"kid"`, `"note"`),
			with(`"use"`, `"key_ops":["encrypt"],"note"`),
		}
	})
	f.accepts(withBearer(f.issuer.Token(account)), checkout)
	for _, want := range []string{"keys[1]: use is", "keys[2]: kid is missing", "keys[3]: key_ops"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	}
}

func TestWeakRSAKeyVerifiesNoToken(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	check(t, err)
	weak := identitytest.WithKey(t, "RS256", key)
	var log strings.Builder
	f := newFixture(t, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	f.publish(func(file *admin.IdentityFile) { file.Keys = append(file.Keys, weak.Key) })

	f.refuses(withBearer(weak.Token(account)), UnknownKey)
	f.accepts(withBearer(f.issuer.Token(account)), checkout)
	if want := "keys[1]: the RSA key has 1024 bits, and the minimum is 2048"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, &log)
	}
}
