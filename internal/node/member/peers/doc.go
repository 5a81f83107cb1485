// Package peers connects a node to the other members. Package node calls it.
//
// It finds a member whose IP address has changed, also while DNS is stale or down. It keeps a
// node that runs on a copied data directory out of the original cluster. It never reads the
// messages that it carries.
//
//	network.go    Network, which starts the transport
//	dialer.go     dialing by name, with cached addresses
//	gossip.go     what handshakes share; locations.go and hosts.go hold the addresses
//	copyguard.go  detects a copied data directory
package peers
