package gate

import (
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestAdmitDeniesNoReadDuringAHold(t *testing.T) {
	g := newGate(t)
	g.options.InitialAccessMode = access.Enforced
	hold := config.ErrNotReady
	g.options.Hold = func() error { return hold }
	admit := func(right access.Right) error {
		return g.Begin(t.Context(), Request{}).Admit(t.Context(), []access.Need{{Right: right, Namespace: "pay"}})
	}
	if err := admit(access.Read); !errors.Is(err, config.ErrNotReady) {
		t.Errorf("a read during the hold: got %v, want ErrNotReady", err)
	}
	if err := admit(access.Write); problem.KindOf(err) != problem.Unauthenticated {
		t.Errorf("a write during the hold: got %v, want a denial", err)
	}
	hold = nil
	if err := admit(access.Read); problem.KindOf(err) != problem.Unauthenticated {
		t.Errorf("a read after the hold: got %v, want a denial", err)
	}
}
