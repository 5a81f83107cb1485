// Package oidc reads the public documents of an OpenID Connect provider.
//
// It limits the size and time of each reply, and follows no redirect. It handles no token.
// internal/node/serving/identity uses it for signing keys, and internal/cli/login for endpoints.
package oidc
