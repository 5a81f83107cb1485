package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// Namespaces returns the namespaces that have keys, schemas or settings, sorted
// by name. It reads 1,000 per request, so a longer list may span several revisions.
func (c *Client) Namespaces(ctx context.Context, o ReadOptions) ([]NamespaceUsage, error) {
	list := call{method: http.MethodGet, path: "/v1/namespaces", query: url.Values{"limit": {"1000"}}}
	o.addToQuery(list.query)
	all := []NamespaceUsage{}
	for {
		reply, err := c.do(ctx, list)
		if err != nil {
			return nil, err
		}
		var page struct {
			Namespaces []struct {
				NamespaceUsage
				// Keys shadows NamespaceUsage.Keys to distinguish 0 from absent. A node omits it if the caller
				// may not read all keys.
				Keys *int `json:"keys"`
			} `json:"namespaces"`
			Next string `json:"next"`
		}
		if err := reply.decodeRead(list, o, &page); err != nil {
			return nil, err
		}
		for _, n := range page.Namespaces {
			n.UsageHidden = n.Keys == nil
			if !n.UsageHidden {
				n.NamespaceUsage.Keys = *n.Keys
			}
			all = append(all, n.NamespaceUsage)
		}
		switch page.Next {
		case "":
			return all, nil
		case list.query.Get("cursor"):
			return nil, reply.decodeError(list, errors.New("the page repeats its own cursor"))
		}
		list.query.Set("cursor", page.Next)
	}
}
