// Package console serves the web console: static files embedded in the node.
// The page is a client of the public HTTP API and has no state on the server.
//
// The page never merges configuration files itself. It asks the node for a base file with its overlays, and for the
// result of a revert. A second merge in JavaScript could show other values than applications get.
package console
