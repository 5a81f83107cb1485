package plan

import (
	"crypto/x509"
	"encoding/pem"
	"testing"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// checkCertificate fails the test if a pod of a cluster that encrypts starts without a certificate
// for the cluster that it is told of.
func (r *recoveryWorld) checkCertificate(name string) {
	r.t.Helper()
	if !r.UsesTLS() {
		return
	}
	block, _ := pem.Decode(r.Certificates.state().Leaves[name].Certificate)
	shown, err := x509.ParseCertificate(block.Bytes)
	if err == nil {
		cluster := fixture.Setting(r.configFiles[r.Pods[name].UID], "cluster-id")
		err = pki.CheckIdentity(shown, pki.Identity{Cluster: cluster, Role: pki.RoleNode, Name: name})
	}
	if err != nil {
		r.t.Fatalf("%s starts with a certificate of another cluster: %v", name, err)
	}
}

func TestMembersOfARecoveredClusterHaveItsCertificates(t *testing.T) {
	r := loseVolumes(securedWorld(t), nil, nil)
	r.ask("cfg-1")
	r.expectRecovered(r.runUntilIdle(), 3)
}
