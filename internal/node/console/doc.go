// Package console serves the web console: static files embedded in the node.
// The page is a client of the public HTTP API and has no state on the server.
//
// The page asks the node to merge layers and reverts. A second implementation in JavaScript could show another result
// than the command line and the readers get.
package console
