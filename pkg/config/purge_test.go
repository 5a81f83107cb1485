package config_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestAPurgeClearsTheKeyInTheScrubsCursor(t *testing.T) {
	for level, wantKept := range map[uint64]bool{5: true, 6: false} {
		l := newLog(t)
		l.apply(&config.FirstLevel{Level: level}, &config.Put{
			Namespace: "pay", Key: "leaked-name", Value: make([]byte, 1<<20),
		})
		for l.index < config.ScrubInterval { // The scrub's slice ends at the large value.
			l.apply(put(fmt.Sprint("z", l.index), ""))
		}
		l.apply(del("leaked-name"), &config.Purge{Namespace: "pay"})
		if kept := bytes.Contains(snapshot(t, l.state), []byte("leaked-name")); kept != wantKept {
			t.Errorf("level %d: the snapshot has the purged key: %t", level, kept)
		}
		restored := l.restored()
		for range config.ScrubInterval {
			l.apply(config.Cleanup{})
			restored.apply(config.Cleanup{})
		}
		if l.state.View().Hash != restored.state.View().Hash {
			t.Errorf("level %d: a restored state scrubs differently", level)
		}
	}
}
