// Package localproxy serves a cluster's client API to a browser on loopback. Its
// transport does the TLS, and it fails over between members.
//
// It promises to answer only under its own address, and to keep the nodes' origin check
// effective.
//
// It never adds a credential, or repeats a write that a member may have received.
//
// internal/cli calls it for conclave console.
package localproxy
