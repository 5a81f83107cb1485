package harness

import (
	"context"
	"sync"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Solo is a config.Replicator for a cluster of one. It applies a command when it is proposed.
type Solo struct {
	State *config.State
	// Stamp, unless nil, gives the time of the entry at an index.
	Stamp func(index uint64) config.Stamp

	mu    sync.Mutex
	index uint64
}

// NewSolo returns a Solo with an empty store at the newest feature level, like a new cluster's.
func NewSolo() *Solo {
	command, err := (&config.FirstLevel{Level: config.FeatureLevel}).Encode()
	if err != nil {
		panic(err)
	}
	s := &Solo{State: config.NewState(), index: 1}
	s.State.Apply(s.index, config.Stamp{}, config.Origin{}, command)
	s.State.Publish()
	return s
}

// Propose implements config.Replicator.
func (s *Solo) Propose(_ context.Context, command []byte, _ bool) (config.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	var stamp config.Stamp
	if s.Stamp != nil {
		stamp = s.Stamp(s.index)
	}
	defer s.State.Publish()
	return s.State.Apply(s.index, stamp, config.Origin{}, command), nil
}

// ReadBarrier implements config.Replicator.
func (*Solo) ReadBarrier(ctx context.Context) error { return ctx.Err() }

// Leader implements config.Replicator.
func (*Solo) Leader() (string, bool) { return "node-0", true }
