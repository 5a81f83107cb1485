package client

import (
	"context"
	"net/http"
)

// Login names the OpenID Connect provider at which people sign in. Issuer is empty if the cluster has no provider.
type Login struct {
	Issuer   string   `json:"issuer,omitempty"`
	ClientID string   `json:"clientID,omitempty"`
	Scopes   []string `json:"scopes,omitempty"`
}

// Login returns the cluster's sign-in settings. It needs no credentials.
func (c *Client) Login(ctx context.Context) (*Login, error) {
	return fetch[Login](ctx, c, call{method: http.MethodGet, path: "/v1/login"})
}
