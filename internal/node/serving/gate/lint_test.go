package gate

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/internal/system/fairqueue"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// These tests take the gate's slots, as other callers would. Their clock is fake.

func yamlPut(key, value string) config.Put {
	return config.Put{Namespace: "pay", Key: key, MediaType: "application/yaml", Value: []byte(value)}
}

// newGateWithLayers returns a gate whose store has a file in base/ and in prod/.
func newGateWithLayers(t *testing.T) *Gate {
	g := newGate(t)
	for _, put := range []config.Put{yamlPut("base/a.yaml", "db: {pool: 8}"), yamlPut("prod/a.yaml", "db: {pool: 9}")} {
		if _, err := g.store.Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	return g
}

// occupy takes the slot of the namespace pay.
func occupy(t *testing.T, queue *fairqueue.Queue) {
	if err := queue.Enter(t.Context(), "pay"); err != nil {
		t.Fatal(err)
	}
}

func admittedWriter(t *testing.T, g *Gate, force string) *Call {
	call := g.Begin(t.Context(), Request{Namespace: "pay", Changes: true, Force: force, ReplyHeader: http.Header{}})
	if err := call.Admit(t.Context(), []access.Need{{Right: access.Write, Namespace: "pay", Prefix: true}}); err != nil {
		t.Error(err)
	}
	return call
}

func TestWriteWithoutSlotPassesOnlyIfForcedOrUnmerged(t *testing.T) {
	for name, c := range map[string]struct {
		put            config.Put
		force, warning string
		want           error
	}{
		"an overlay":       {put: yamlPut("prod/a.yaml", "db:"), want: config.ErrOverloaded},
		"another's digest": {put: yamlPut("prod/a.yaml", "db:"), force: "0123456789ab", want: config.ErrOverloaded},
		"a forced overlay": {put: yamlPut("prod/a.yaml", "db:"), force: "true", warning: "too busy"},
		"the same value":   {put: yamlPut("prod/a.yaml", "db: {pool: 9}")},
		"a single file":    {put: yamlPut("prod/b.yaml", "a: 1")},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := newGateWithLayers(t)
				occupy(t, g.linter.Merges)
				call := admittedWriter(t, g, c.force)
				_, err := call.Put(t.Context(), c.put)
				warning := call.request.ReplyHeader.Get("Conclave-Warning")
				if !errors.Is(err, c.want) || !strings.Contains(warning, c.warning) || (warning == "") != (c.warning == "") {
					t.Errorf("got %v with the warning %q, want %v with %q", err, warning, c.want, c.warning)
				}
			})
		})
	}
}

func TestWritesThatWaitForASlotAreChecked(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newGateWithLayers(t)
		occupy(t, g.linter.Merges)
		var writers sync.WaitGroup
		for i := range 64 {
			writers.Go(func() {
				_, err := admittedWriter(t, g, "").Put(t.Context(), yamlPut(fmt.Sprintf("e%d/a.yaml", i), "db: {pool: 1}"))
				if err != nil {
					t.Errorf("a harmless write got %v", err)
				}
			})
		}
		writers.Go(func() {
			_, err := admittedWriter(t, g, "").Put(t.Context(), yamlPut("prod/a.yaml", "db:"))
			if problem.KindOf(err) != problem.Harmful {
				t.Errorf("a harmful write got %v, want its refusal", err)
			}
		})
		time.Sleep(4 * time.Second)
		g.linter.Merges.Leave("pay")
		writers.Wait()
	})
}

func TestBusyMemberSkipsNoSchemaOfAForcedStart(t *testing.T) {
	for name, c := range map[string]struct {
		schemaPrefix, force     string
		isRevert, hasStartSlots bool
		want                    error
	}{
		"unforced":                   {schemaPrefix: "other/", want: config.ErrOverloaded},
		"forced":                     {schemaPrefix: "base/", force: "true", want: config.ErrOverloaded},
		"a schema of one file":       {schemaPrefix: "base/a.yaml", force: "true", want: config.ErrOverloaded},
		"a schema of the namespace":  {force: "true", want: config.ErrOverloaded},
		"a schema of the last layer": {schemaPrefix: "prod/", force: "true"},
		"a schema of other keys":     {schemaPrefix: "other/", force: "true"},
		"going back":                 {schemaPrefix: "base/", isRevert: true},
		"only writers are busy":      {schemaPrefix: "base/", hasStartSlots: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := newGateWithLayers(t)
				schema := config.AttachSchema{Namespace: "pay", Prefix: c.schemaPrefix, Document: []byte(`{"type":"object"}`)}
				if _, err := g.store.AttachSchema(t.Context(), schema); err != nil {
					t.Fatal(err)
				}
				occupy(t, g.linter.Merges)
				if !c.hasStartSlots {
					occupy(t, g.linter.Starts)
				}
				channel := &config.Channel{Name: "live"}
				channel.Policy.Layers = []string{"base/", "prod/"}
				start := &rollout.Action{Action: "start", Revert: c.isRevert}
				_, err := admittedWriter(t, g, c.force).CheckStart(t.Context(), g.store.Current(), "", channel, start)
				if !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		})
	}
}

// slowStore makes each validation of a merge take three seconds.
type slowStore struct{ *config.Store }

func (s slowStore) SchemasOf(view *config.View, namespace string) document.SchemasOf {
	return func(key string) []*document.Schema {
		time.Sleep(3 * time.Second)
		return s.Store.SchemasOf(view, namespace)(key)
	}
}

func TestSlowStartReportsProgressUntilItPasses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newGate(t)
		g.linter = lint.New(slowStore{g.store}, 10*time.Second)
		schema := config.AttachSchema{Namespace: "pay", Prefix: "base/", Document: []byte(`{"type":"object"}`)}
		if _, err := g.store.AttachSchema(t.Context(), schema); err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			key := fmt.Sprintf("%s/%d.yaml", []string{"base", "prod"}[i%2], i/2)
			if _, err := g.store.Put(t.Context(), yamlPut(key, "a: 1")); err != nil {
				t.Fatal(err)
			}
		}
		channel := &config.Channel{Name: "live"}
		channel.Policy.Layers = []string{"base/", "prod/"}
		start := func(wantErr error, wantProgress string) {
			t.Helper()
			call := admittedWriter(t, g, "")
			_, err := call.CheckStart(t.Context(), g.store.Current(), "", channel, &rollout.Action{Action: "start"})
			got := call.request.ReplyHeader.Get("Conclave-Progress")
			if !errors.Is(err, wantErr) || got != wantProgress {
				t.Errorf("got %v with the progress %q, want %v with %q", err, got, wantErr, wantProgress)
			}
		}
		occupy(t, g.linter.Starts)
		start(config.ErrOverloaded, "")
		g.linter.Starts.Leave("pay")
		start(config.ErrOverloaded, "2")
		start(config.ErrOverloaded, "2")
		start(nil, "")
	})
}
