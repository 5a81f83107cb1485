package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync/atomic"
)

var errNoETag = errors.New("the reply has no ETag; configure the proxy in front of the nodes to pass that header on")

// contentETagPrefix starts a tag that the client made up.
const contentETagPrefix = `"sha256-`

// contentETag stands in for a document's missing tag.
func contentETag(document []byte) string {
	return fmt.Sprintf(`%s%x"`, contentETagPrefix, sha256.Sum256(document))
}

// etagState records what the client has learned about a proxy that removes ETags.
type etagState struct {
	// lostToCompression is set once a compressed reply had no ETag.
	lostToCompression atomic.Bool
	// reported is set once OnWarning has heard of an uncompressed reply without one.
	reported atomic.Bool
}

// openTagged is open for a call that may need an ETag. Envoy removes the header when it
// compresses a reply. The client then repeats the read, and stops asking for compression.
func (c *Client) openTagged(ctx context.Context, endpoint string, call call) (*http.Response, error) {
	uncompressed := call.tagged && c.etags.lostToCompression.Load()
	if uncompressed {
		header := http.Header{"Accept-Encoding": {"identity"}}
		maps.Copy(header, call.header)
		call.header = header
	}
	response, _, err := c.open(ctx, endpoint, call)
	if err != nil || !call.tagged || response.Header.Get("ETag") != "" || checkOrigin(response.Header) != nil {
		return response, err
	}
	if response.Uncompressed && !uncompressed { // the transport has decompressed it
		_ = response.Body.Close()
		c.warnFirst(&c.etags.lostToCompression, "a proxy removes the ETag of replies that it compresses, so this client "+
			"asks for uncompressed ones; make the proxy obey Cache-Control: no-transform, or turn off its compression")
		return c.openTagged(ctx, endpoint, call)
	}
	c.warnFirst(&c.etags.reported, "a proxy removes the ETag of replies, so changes arrive late by polling; configure it to pass that header on")
	return response, nil
}

// warnFirst sets a flag, and calls OnWarning if it wasn't set.
func (c *Client) warnFirst(flag *atomic.Bool, warning string) {
	if !flag.Swap(true) && c.options.OnWarning != nil {
		c.options.OnWarning(warning)
	}
}
