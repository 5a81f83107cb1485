// Package trust is the folder of certificates, keys and tokens: the cluster's CA (pki), a provider's sign-in (oidc),
// the keys that encrypt a volume (diskkey), and files that hold tokens (tokenfile).
//
// Its packages create and read credentials. Package identity decides who a caller is, and pkg/access what the caller
// may do. The folder itself has no code.
package trust
