package node

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/console"
)

// newConsole returns the web console's handler, or nil if it is turned off.
func (n *node) newConsole() http.Handler {
	if n.options.NoConsole {
		return nil
	}
	return console.Handler(nil)
}
