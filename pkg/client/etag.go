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

// contentETagPrefix marks an ETag that the client computed, and that no node knows.
const contentETagPrefix = `"sha256-`

// contentETag computes an ETag for a document whose response had none.
func contentETag(document []byte) string {
	return fmt.Sprintf(`%s%x"`, contentETagPrefix, sha256.Sum256(document))
}

// etagState records what the client has learned about a proxy that removes ETags.
type etagState struct {
	// lostToCompression is set once a compressed reply had no ETag.
	lostToCompression atomic.Bool
	// reported is set once the client has warned of an uncompressed response without an ETag.
	reported atomic.Bool
}

// openWithETag is like open, but works around a lost ETag if the call needs one. Envoy removes the header when
// it compresses a response. The client then repeats the read, and stops asking for compression.
func (c *Client) openWithETag(ctx context.Context, endpoint string, call call) (*http.Response, error) {
	avoidCompression := call.needsETag && c.etags.lostToCompression.Load()
	if avoidCompression {
		header := http.Header{"Accept-Encoding": {"identity"}}
		maps.Copy(header, call.header)
		call.header = header
	}
	response, _, err := c.open(ctx, endpoint, call)
	if err != nil || !call.needsETag {
		return response, err
	}
	if response.Header.Get("ETag") != "" {
		return response, nil
	}
	if fromNode := checkOrigin(response.Header) == nil; !fromNode { // Only a node's response must have an ETag.
		return response, nil
	}
	if response.Uncompressed && !avoidCompression { // Uncompressed means that the transport decompressed the body.
		_ = response.Body.Close()
		c.warnOnce(&c.etags.lostToCompression, "a proxy removes the ETag of replies that it compresses, so this client "+
			"asks for uncompressed ones; make the proxy obey Cache-Control: no-transform, or turn off its compression")
		// warnOnce has set lostToCompression, so this call doesn't recurse again.
		return c.openWithETag(ctx, endpoint, call)
	}
	c.warnOnce(&c.etags.reported, "a proxy removes the ETag of replies, so changes arrive late by polling; configure it to pass that header on")
	return response, nil
}

// warnOnce sets flag, and calls OnWarning unless flag was already set.
func (c *Client) warnOnce(flag *atomic.Bool, warning string) {
	if !flag.Swap(true) && c.options.OnWarning != nil {
		c.options.OnWarning(warning)
	}
}
