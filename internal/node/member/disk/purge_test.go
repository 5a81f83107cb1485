package disk

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// forgetfulLog lacks the entries up to an index.
type forgetfulLog struct{ upTo raft.Index }

func (l *forgetfulLog) Forgot(index raft.Index) error {
	if index > l.upTo {
		return errors.New("a segment remains")
	}
	return nil
}

func (*forgetfulLog) Leftovers() ([]string, error) { return nil, nil }

func TestPurgerUnderConstantPurges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log, index := &forgetfulLog{}, uint64(0)
		p := &Purger{State: config.NewState(), Log: log, Logger: slog.New(slog.DiscardHandler)}
		apply := func(change interface{ Encode() ([]byte, error) }) uint64 {
			command, err := change.Encode()
			if err != nil {
				t.Fatal(err)
			}
			index++
			defer p.State.Publish()
			return p.State.Apply(index, config.Stamp{}, config.Origin{}, command).Revision
		}
		apply(&config.FirstLevel{Level: config.FeatureLevel})
		newest, finished, rewrites := apply(&config.Purge{Namespace: "pay"}), uint64(0), 0
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		p.RunRewrites(ctx, func(func() bool, func(error)) bool {
			if got, detail := p.Report(); got != finished || detail != "" {
				t.Errorf("the member reports purge %d (%q), want %d", got, detail, finished)
			}
			rewrites++
			log.upTo, finished = raft.Index(index), newest
			newest = apply(&config.Purge{Namespace: "noisy"})
			time.Sleep(time.Second)
			return true
		})
		if rewrites != 10 {
			t.Errorf("%d rewrites of one second in 40 s, want 10", rewrites)
		}
	})
}
