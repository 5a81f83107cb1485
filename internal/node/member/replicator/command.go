package replicator

import (
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// WriteTimeout limits a write that the node makes on its own behalf, and a client's wait for the setup of a new
// store.
const WriteTimeout = 5 * time.Second

// Command is a conditional command that the node proposes for itself.
type Command interface{ Encode() ([]byte, error) }

// ExemptCommand wraps a command so that no access rule applies to it. The node's own commands have no caller
// whom a rule could allow.
type ExemptCommand struct {
	Command Command
	// View shows whether the store has ever had access rules. Only then does the command need the exemption.
	View *config.View
}

// Encode implements Command.
func (e ExemptCommand) Encode() ([]byte, error) {
	command, err := e.Command.Encode()
	if err != nil {
		return nil, err
	}
	return e.View.Exempt(command)
}
