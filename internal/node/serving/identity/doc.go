// Package identity authenticates requests on the client ports: by ServiceAccount
// token, ID token, store token, admin token or client certificate. Package access
// decides what the caller may do.
//
// No request reads a file or calls the API server. The package contacts only the
// OpenID Connect provider that the identity file names. It caches who holds a
// verified credential. It checks expiry and revocation on every use, and never
// caches a bad token. No error or log line contains a token.
//
//	credentials.go     what a request presents
//	identity.go        Identify, and bearer tokens
//	signed.go          JWTs, which go to the verifier of their issuer
//	person.go          ID tokens; claims.go reads the name and teams, provider.go fetches the signing keys
//	serviceaccount.go  ServiceAccount tokens; keys.go has their signing keys, cache.go the verified ones
//	certificate.go     client certificates
//	assertion.go       the operator acting for a ConfigSet or ConfigExport
//	connection.go      work that the requests of one connection share
//	trust.go           reloading the node's files; mistakes.go describes errors in the identity file
//	error.go           why a credential is refused
package identity
