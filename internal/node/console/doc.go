// Package console serves the web console: static files embedded in the node.
// The page is a client of the public HTTP API and has no state on the server.
package console
