// Package console serves the web console: static files embedded in the node.
// The page is a client of the public HTTP API and has no state on the server.
//
// The page never merges configuration files itself. It asks the node for a base file with its overlays, and for the
// result of a revert. A second merge in JavaScript could show other values than applications get.
//
// The page is plain modules, so building needs only Go. Trusted Types stop the browser from parsing any string as
// markup. Its tests use Playwright, because the linter and axe-core need Node.js anyway.
//
// One signal handles every change of access, because a rule in each view is forgotten in the next view. The heartbeat
// gets a hash of the caller's access from /v1/whoami. When the hash changes, the console replaces the page, closes its
// dialogs, and takes the stored values out of all edits. An edit gets them back only after the node has allowed a read
// of its key.
package console
