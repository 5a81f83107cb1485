package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sample(level uint64) []byte {
	state := config.NewState()
	state.Apply(1, config.Stamp{}, config.Origin{},
		must((&config.Put{Namespace: "pay", Key: "k", Value: []byte("secret")}).Encode()))
	var file bytes.Buffer
	must(0, Write(&file, Header{Revision: 1, FeatureLevel: level}, state.Snapshot()))
	return file.Bytes()
}

func packed(recipients ...age.Recipient) []byte {
	var file bytes.Buffer
	must(0, must(NewReader(bytes.NewReader(sample(1)))).Pack(&file, recipients))
	return file.Bytes()
}

func load(file io.Reader, identities ...age.Identity) (*config.View, error) {
	r, err := Unpack(file, identities)
	if err != nil {
		return nil, err
	}
	state, err := r.Load(config.FeatureLevel)
	if err != nil {
		return nil, err
	}
	return state.View(), nil
}

func TestUnpackDetectsTruncationAndCorruption(t *testing.T) {
	tier.Long(t)
	key := must(age.GenerateX25519Identity())
	for form, file := range map[string][]byte{"plain": sample(1), "gzip": packed(), "age": packed(key.Recipient())} {
		whole := must(load(bytes.NewReader(file), key))
		if got := whole.Get("pay", "k").Value; string(got) != "secret" {
			t.Fatalf("%s: the value is %q", form, got)
		}
		if _, err := load(strings.NewReader(string(file)+"x"), key); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s with an extra byte: %v", form, err)
		}
		for at := range file {
			if _, err := load(bytes.NewReader(file[:at]), key); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s cut at %d: %v", form, at, err)
			}
			broken := io.MultiReader(bytes.NewReader(file[:at]), iotest.ErrReader(io.ErrUnexpectedEOF))
			if _, err := load(broken, key); err == nil || (at > len(ageMagic) && errors.Is(err, ErrDamaged)) {
				t.Errorf("%s with a transfer that breaks at %d: %v", form, at, err)
			}
			changed := bytes.Clone(file)
			changed[at] ^= 1 << (at % 8)
			view, err := load(bytes.NewReader(changed), key)
			unusedBit := form == "gzip" && err == nil && view.Hash == whole.Hash &&
				string(view.Get("pay", "k").Value) == "secret"
			if !unusedBit && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrKey) {
				t.Errorf("%s changed at %d: %v", form, at, err)
			}
		}
	}
}

func TestNewerFormatsAndLevelsAreNotCalledDamaged(t *testing.T) {
	newer := sample(1)
	newer[len(magic)+1]++
	end := preludeBytes + int(binary.BigEndian.Uint16(newer[preludeBytes-2:]))
	binary.BigEndian.PutUint32(newer[end:], crc32.ChecksumIEEE(newer[:end]))
	for want, file := range map[string][]byte{"format 2": newer, "feature level 99": sample(99)} {
		if _, err := load(bytes.NewReader(file)); !errors.Is(err, ErrTooNew) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestKeyErrorsNeverRepeatAPrivateKey(t *testing.T) {
	key := must(age.GenerateX25519Identity()).String()
	name := filepath.Join(t.TempDir(), "key")
	must(0, os.WriteFile(name, []byte("\ufeff# created on Windows\r\n"+key+"\r\n"), 0o600))
	if identities, err := ReadIdentities(name); len(identities) != 1 {
		t.Errorf("a file with a BOM and CRLF: %v", err)
	}
	must(0, os.WriteFile(name, []byte("x"+key), 0o600))
	_, badFile := ReadIdentities(name)
	_, asName := ReadIdentities(key)
	_, asRecipient := ParseRecipients([]string{key})
	for _, err := range []error{badFile, asName, asRecipient} {
		if err == nil || strings.Contains(err.Error(), key[20:]) {
			t.Errorf("got %v", err)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(sample(1))
	f.Add(packed())
	f.Fuzz(func(t *testing.T, file []byte) {
		_, err := load(bytes.NewReader(file))
		if err != nil && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrTooNew) && !errors.Is(err, ErrKey) {
			t.Errorf("an error without a kind: %v", err)
		}
	})
}

func TestForkFileIsNotCalledDamaged(t *testing.T) {
	_, err := load(strings.NewReader(snapshotMagic + "and the rest"))
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "node fork-backup") {
		t.Errorf("load = %v, want the advice to run node fork-backup", err)
	}
}
