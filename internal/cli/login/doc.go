// Package login signs a person in at an OpenID Connect provider, and keeps the tokens for the command line.
//
// It reads the provider's endpoints from the issuer and never from a node, so a malicious node can't collect
// tokens. Nodes verify ID tokens; this package doesn't. No error contains a token.
//
//	provider.go  requests to the provider: the device flow, refresh and revocation
//	browser.go   the authorization code flow, with PKCE on a loopback port
//	store.go     the file of sessions, which only its owner can read
//	lock.go      the lock that lets one process at a time use a refresh token
package login
