package node

import (
	"bytes"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

const (
	wildcardWarning = "address is a wildcard"
	aloneWarning    = "this node is a cluster of one"
)

// logOfRun runs node 0 until a path of its operations port succeeds, and returns its log.
func (c *testCluster) logOfRun(path string, edit func(*Options)) string {
	var log bytes.Buffer
	c.editOptions = func(_ int, o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		edit(o)
	}
	c.start(0)
	c.await(0, 2, path, http.StatusOK, "")
	c.stop(0)
	return log.String()
}

func keepOnlySelf(o *Options) { o.InitialPeers = o.InitialPeers[:1] }

func wantLogged(t *testing.T, when, log, warning string, want bool) {
	t.Helper()
	if strings.Contains(log, warning) != want {
		t.Errorf("%s: the log has %q = %t, want %t:\n%s", when, warning, !want, want, log)
	}
}

// recoverAt recovers node 0 with an address, and returns the recovery's log.
func (c *testCluster) recoverAt(address string) string {
	var log bytes.Buffer
	err := Recover(c.t.Context(), RecoverOptions{
		DataDir: c.dir(0), Confirm: c.dir(0), AcceptDataLoss: true, ClusterID: NewClusterID(), Address: address,
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return log.String()
}

func TestStartWarnsOfClusterOfOne(t *testing.T) {
	c := newTestCluster(t)
	c.logOfRun("/readyz", keepOnlySelf)
	wantLogged(t, "a sole initial peer", c.logOfRun("/livez", keepOnlySelf), aloneWarning, false)
	threePeers := func(*Options) {}
	wantLogged(t, "peers added to the settings", c.logOfRun("/livez", threePeers), aloneWarning, true)
	c.recoverAt("")
	wantLogged(t, "after a recovery", c.logOfRun("/livez", threePeers), aloneWarning, true)
}

func TestStartWarnsOfWildcardAddress(t *testing.T) {
	c := newTestCluster(t)
	withHost := func(host string) string { return strings.Replace(c.at(0, 1), "127.0.0.1", host, 1) }
	log := c.logOfRun("/readyz", func(o *Options) {
		keepOnlySelf(o)
		o.InitialPeers[0].Address = withHost("0.0.0.0")
	})
	wantLogged(t, "the first start", log, wildcardWarning, true)
	wantLogged(t, "only the settings corrected", c.logOfRun("/livez", keepOnlySelf), wildcardWarning, true)
	wantLogged(t, "a recovery to IPv6's wildcard", c.recoverAt(withHost("[::]")), wildcardWarning, true)
	c.recoverAt(c.at(0, 1))
	wantLogged(t, "after the remedy", c.logOfRun("/livez", keepOnlySelf), wildcardWarning, false)
}
