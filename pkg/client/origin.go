package client

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"reflect"
	"strings"
)

// checkOrigin returns an error unless a response has the header that every node sends. It detects responses from
// a proxy or an unrelated server.
func checkOrigin(header http.Header) error {
	if header.Get("Conclave-Revision") != "" {
		return nil
	}
	return fmt.Errorf("the reply (%.80q) has no Conclave-Revision header, so it is not from a node: "+
		"check the endpoint, HTTP_PROXY and any proxy that wants a login", header.Get("Content-Type"))
}

// checkStreamOrigin is like checkOrigin, but also accepts a stream with the requested media type, and an untyped
// stream of unknown length. Callers' test doubles send such streams.
func checkStreamOrigin(call call, response *http.Response) error {
	mediaType, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	untyped := mediaType == "" || mediaType == "text/plain"
	if mediaType == call.header.Get("Accept") || (untyped && response.ContentLength <= 0) {
		return nil
	}
	return checkOrigin(response.Header)
}

// checkJSONOrigin is like checkOrigin, for a reply that was decoded into value. Callers' test doubles often omit
// the header, so it refuses only a document that is not {} and set no field of value.
func (r *reply) checkJSONOrigin(value any) error {
	err := checkOrigin(r.header)
	if err == nil || !reflect.ValueOf(value).Elem().IsZero() {
		return nil
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(r.body, &fields) == nil && fields != nil && len(fields) == 0 {
		return nil
	}
	return err
}

// proxyErrorHint returns the likely cause and remedy of an error status that didn't come from a node.
func proxyErrorHint(status int) string {
	switch status {
	case http.StatusRequestEntityTooLarge:
		return "a proxy refused the request as too large, so raise its body size limit to 8 MiB (nginx: client_max_body_size 8m)"
	case http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return "a proxy refused the URL or the headers as too large, so raise its limit (nginx: large_client_header_buffers)"
	case http.StatusTooManyRequests:
		return "a proxy limits the request rate, so send fewer requests or raise its limit"
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return "a proxy got no answer from a node, so check that the nodes run, that its upstream is a node's client port, and its timeouts"
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return "check whether a proxy wants a login, and that the endpoint is a node's client port"
	}
	return "check that the endpoint is a node's client port"
}

// redirectError names the target of a redirect without its query, which may hold a login's secrets.
func redirectError(target string) error {
	target, _, _ = strings.Cut(target, "?")
	return fmt.Errorf("a proxy redirects to %.200q, and the client follows no redirect; "+
		"use that scheme and host as the endpoint, or exempt the API from the proxy's login", target)
}
