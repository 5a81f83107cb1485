// Package identity authenticates requests on the client ports: by ServiceAccount
// token, store token, admin token or client certificate. Package access decides
// what the caller may do.
//
// No request reads a file or calls the API server. The package caches who holds a
// verified credential. It checks expiry and revocation on every use, and never
// caches a bad token. No error or log line contains a token.
package identity
