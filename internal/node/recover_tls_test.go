package node

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The test recovers one of three nodes with certificates for the new cluster, once at startup and once manually.
// A second node then joins over TLS, and an old member with its old certificate is shut out.
func TestRecoverWithTLS(t *testing.T) {
	const id = "0123456789abcdef0123456789abcdef"
	for _, byHand := range tier.ShortSize([]bool{false}, []bool{false, true}) {
		c := newTestCluster(t)
		k := newKeyring(c)
		c.startAll()
		c.put(0, "kept", "value")
		for i := range 3 {
			c.stop(i)
		}
		old, withCertificates := k.cluster, c.editOptions
		c.editOptions = func(i int, o *Options) {
			withCertificates(i, o)
			if i == 2 {
				return
			}
			o.InitialState, o.ClusterID = InitialExisting, id
			if !byHand {
				o.RecoverFrom, o.RecoverMember = old, nodeName(0)
			}
		}
		k.cluster = id
		if !byHand {
			c.start(0)
			if err := <-c.ended[0]; err == nil || !strings.Contains(err.Error(), "peer-tls") {
				t.Fatalf("with a certificate of the old cluster the survivor ends with %v", err)
			}
		} else if err := Recover(t.Context(),
			RecoverOptions{
				DataDir:        c.dir(0),
				ClusterID:      id,
				Confirm:        c.dir(0),
				AcceptDataLoss: true,
				Logger:         c.options(0).Logger,
			}); err != nil {
			t.Fatal(err)
		}
		// One certificate may hold both IDs, the other has the new one alone.
		both := k.request(pki.Identity{Cluster: old, Role: pki.RoleNode, Name: nodeName(0)}, pki.Identity{
			Cluster: id, Role: pki.RoleNode, Name: nodeName(0),
		})
		k.put(k.keyDir(0), both, k.authority)
		k.put(k.keyDir(1), k.node(1), k.authority)
		if err := os.RemoveAll(c.dir(1)); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			c.start(i)
		}
		c.await(0, 2, "/readyz", http.StatusOK, "")
		c.awaitStatus(1, "waits to be added", func(s *admin.Status) bool { return s.State == admin.StateAwaitingAdd })
		if status := c.status(0); status.ClusterID != id || len(status.Members) != 1 {
			t.Errorf("recovered as %+v", status)
		}
		member := c.newMember(1)
		if _, err := c.admin(0).ChangeMembership(t.Context(),
			admin.Change{Kind: admin.AddLearner, Member: member}); err != nil {
			t.Fatal(err)
		}
		c.await(1, 0, "/v1/kv/test/kept", http.StatusOK, "value")
		if status := c.status(2); status.ClusterID != old || status.Leader != "" {
			t.Errorf("unexpected status of the old member: %+v", status)
		}
		for i := range 3 {
			c.stop(i)
		}
	}
}
