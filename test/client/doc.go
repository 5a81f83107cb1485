// Package client tests the Go client against the nodes' API. It holds only tests.
//
// They aren't in pkg/client, because go mod tidy downloads what the tests of an imported package import. Every user
// of the client would get the node's dependencies.
package client
