package config_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestAStoreCompressesLargeCommandsFromLevel6(t *testing.T) {
	noise := make([]byte, 50_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := statetest.Prose(rand.New(rand.NewPCG(1, 1)), 300_000)
	for name, c := range map[string]struct {
		level      uint64
		value      string
		compressed bool
	}{
		"text":              {6, text[:50_000], true},
		"long text":         {6, text, true},
		"one letter":        {6, strings.Repeat("v", config.MaxValueBytes), true},
		"level 5":           {5, text, false},
		"small":             {6, text[:3000], false},
		"random bytes":      {6, string(noise), false},
		"too little to win": {6, string(noise) + text[:10_000], false},
	} {
		store, fake := newStoreAt(t, c.level, config.StoreOptions{})
		if _, err := store.Put(t.Context(), *put("k", c.value)); err != nil ||
			string(fake.State.View().Get("pay", "k").Value) != c.value {
			t.Fatalf("%s: the value differs, error %v", name, err)
		}
		plain := encode(t, put("k", c.value))
		if bytes.Equal(fake.proposed, plain) == c.compressed || config.PlainBytes(fake.proposed) != len(plain) {
			t.Errorf("%s: a command of %d bytes was proposed as %d, with PlainBytes %d",
				name, len(plain), len(fake.proposed), config.PlainBytes(fake.proposed))
		}
	}
}
