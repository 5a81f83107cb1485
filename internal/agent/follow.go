package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	readPauseMin     = 200 * time.Millisecond
	readPauseMax     = 5 * time.Second
	clusterIDTimeout = 250 * time.Millisecond
)

// A reading is a document, or the reason why the store gave none.
type reading struct {
	document *client.Copy
	err      error
}

// follow sends each new document and each failure until ctx ends.
func follow(ctx context.Context, c *client.Client, o Options, readings chan<- reading) {
	etag, pause := "", time.Duration(0)
	for {
		rendered, err := c.WaitRender(ctx, o.Namespace, o.Render, etag)
		if ctx.Err() != nil {
			return
		}
		r := reading{err: err}
		if err == nil {
			r.document = client.NewCopy(o.Render.Source(o.Namespace), clusterID(ctx, c), rendered)
			etag, pause = rendered.ETag, 0
		} else {
			etag = "" // The next success then clears the problem, even if nothing changed.
		}
		if etag == "" {
			pause = min(max(2*pause, readPauseMin), readPauseMax)
		}
		select {
		case readings <- r:
		case <-ctx.Done():
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2+1)):
		case <-ctx.Done():
		}
	}
}

// clusterID returns "" if the store doesn't tell at once. The ID only helps to order copies.
func clusterID(ctx context.Context, c *client.Client) string {
	ctx, cancel := context.WithTimeout(ctx, clusterIDTimeout)
	defer cancel()
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return ""
	}
	return cluster.ClusterID
}

func isDenial(err error) bool {
	return errors.Is(err, client.CodeForbidden) || errors.Is(err, client.CodeUnauthenticated)
}

func isOutage(err error) bool {
	failure, ok := errors.AsType[*client.Error](err)
	return ok && (failure.Code == "" || failure.Retryable || failure.Status >= http.StatusInternalServerError)
}
