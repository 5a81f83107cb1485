package plan

import (
	"fmt"
	"maps"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// settledWorlds holds the originals of settleOnce's copies, by name. Settling a new cluster costs more than most
// tests do with it.
var settledWorlds sync.Map

// settledWorld holds a cluster at rest, led by member 0.
func settledWorld(t *testing.T, replicas int32) *world {
	return settleOnce(t, fmt.Sprint(replicas, " replicas"), newWorld(t, replicas))
}

// settleOnce returns a copy of a new world after it has come to rest. Only the first world of each name is run, so
// all worlds of one name must be equal.
func settleOnce(t *testing.T, name string, w *world) *world {
	original, ok := settledWorlds.Load(name)
	if !ok {
		w.run()
		w.steps = nil
		original, _ = settledWorlds.LoadOrStore(name, w)
	}
	return original.(*world).copyFor(t)
}

// copyFor returns a deep copy of the world for another test.
func (w *world) copyFor(t *testing.T) *world {
	c := *w
	c.t = t
	c.Observed = fixture.DeepCopy(w.Observed)
	c.templates = nil
	for _, template := range w.templates {
		c.templates = append(c.templates, *template.DeepCopy())
	}
	c.steps = fixture.DeepCopy(w.steps)
	c.membership = fixture.DeepCopy(w.membership)
	c.silent, c.lags, c.stuck = maps.Clone(w.silent), maps.Clone(w.lags), maps.Clone(w.stuck)
	return &c
}
