// Package identitytest issues ServiceAccount tokens for tests, with the claims
// that the Kubernetes API server writes.
package identitytest
