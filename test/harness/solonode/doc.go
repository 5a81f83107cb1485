// Package solonode serves the nodes' HTTP API over a store that isn't replicated, for the tests of the Go client.
package solonode
