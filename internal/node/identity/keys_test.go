package identity

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/admin"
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
