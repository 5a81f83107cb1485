package logcmd_test

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestABadCompressedCommandChangesNothing(t *testing.T) {
	command := encode(t, put("k", strings.Repeat("v", 5000)))
	block := s2.Encode(nil, command)
	reasoned, _ := config.Because("why", statetest.Compressed(command))
	for name, bad := range map[string][]byte{
		"empty block":      statetest.CommandOfBlock([]byte{}),
		"empty command":    statetest.Compressed(nil),
		"short block":      statetest.CommandOfBlock(block[:len(block)-1]),
		"short wrapper":    statetest.Compressed(command)[:4],
		"above the limit":  statetest.Compressed(make([]byte, config.MaxCommandBytes+1)),
		"claims 4 GiB":     statetest.CommandOfBlock(binary.AppendUvarint(nil, 1<<32-1)),
		"compressed twice": statetest.Compressed(statetest.Compressed(command)),
		"inside a reason":  reasoned,
	} {
		l := newLog(t)
		l.Apply(&config.FirstLevel{Level: feature.CompressionLevel})
		got := l.State.Apply(2, config.Stamp{}, config.Origin{}, bad)
		if got.Outcome != config.OutcomeMalformed || got.Revision != 0 || config.PlainBytes(bad) > config.MaxCommandBytes {
			t.Errorf("%s: %+v, with PlainBytes %d", name, got, config.PlainBytes(bad))
		}
	}
}

func TestACompressedCommandIsUnknownBelowLevel6(t *testing.T) {
	l := newLog(t)
	l.Apply(&config.FirstLevel{Level: 5})
	l.State.Apply(2, config.Stamp{}, config.Origin{}, statetest.Compressed(encode(t, put("k", "v"))))
	if l.State.Publish(); !errors.Is(l.State.Fault(), config.ErrUnknownCommand) {
		t.Errorf("the fault is %v", l.State.Fault())
	}
}
