package config_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/conclave-dev/conclave/pkg/config"
)

func compressed(command []byte) []byte { return config.CommandOfBlock(s2.Encode(nil, command)) }

func TestAStoreCompressesLargeCommandsFromLevel6(t *testing.T) {
	noise := make([]byte, 50_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	text := prose(rand.New(rand.NewPCG(1, 1)), 300_000)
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
		store, fake := newStore(t, config.StoreOptions{})
		fake.apply(&config.FirstLevel{Level: c.level})
		if _, err := store.Put(t.Context(), *put("k", c.value)); err != nil ||
			string(fake.state.View().Get("pay", "k").Value) != c.value {
			t.Fatalf("%s: the value differs, error %v", name, err)
		}
		plain := encode(t, put("k", c.value))
		if bytes.Equal(fake.proposed, plain) == c.compressed || config.PlainBytes(fake.proposed) != len(plain) {
			t.Errorf("%s: a command of %d bytes was proposed as %d, with PlainBytes %d",
				name, len(plain), len(fake.proposed), config.PlainBytes(fake.proposed))
		}
	}
}

func TestABadCompressedCommandChangesNothing(t *testing.T) {
	command := encode(t, put("k", strings.Repeat("v", 5000)))
	block := s2.Encode(nil, command)
	reasoned, _ := config.Because("why", compressed(command))
	for name, bad := range map[string][]byte{
		"empty block":      config.CommandOfBlock([]byte{}),
		"empty command":    compressed(nil),
		"short block":      config.CommandOfBlock(block[:len(block)-1]),
		"short wrapper":    compressed(command)[:4],
		"above the limit":  compressed(make([]byte, config.MaxCommandBytes+1)),
		"claims 4 GiB":     config.CommandOfBlock(binary.AppendUvarint(nil, 1<<32-1)),
		"compressed twice": compressed(compressed(command)),
		"inside a reason":  reasoned,
	} {
		l := newLog(t)
		l.apply(&config.FirstLevel{Level: config.CompressionLevel})
		got := l.state.Apply(2, config.Stamp{}, config.Origin{}, bad)
		if got.Outcome != config.OutcomeMalformed || got.Revision != 0 || config.PlainBytes(bad) > config.MaxCommandBytes {
			t.Errorf("%s: %+v, with PlainBytes %d", name, got, config.PlainBytes(bad))
		}
	}
}

func TestACompressedCommandIsUnknownBelowLevel6(t *testing.T) {
	l := newLog(t)
	l.apply(&config.FirstLevel{Level: 5})
	l.state.Apply(2, config.Stamp{}, config.Origin{}, compressed(encode(t, put("k", "v"))))
	if l.state.Publish(); !errors.Is(l.state.Fault(), config.ErrUnknownCommand) {
		t.Errorf("the fault is %v", l.state.Fault())
	}
}
