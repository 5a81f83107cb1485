package node

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/console"
	"github.com/conclave-dev/conclave/internal/tour"
)

// newConsole returns the web console's handler, or nil if it is turned off.
func (n *node) newConsole() http.Handler {
	if n.options.NoConsole {
		return nil
	}
	return console.Handler(tour.Handler(n.options.Playground))
}
