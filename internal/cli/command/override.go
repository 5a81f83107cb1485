package command

import (
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/effective"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// FindOverride is effective.FindOverride for a command, which names no field of a key that env hides.
func FindOverride(env *Env, name string, before []document.Part, after *layered.Environment) *effective.Override {
	return effective.FindOverride(nil, name, before, after, env.Hides)
}
