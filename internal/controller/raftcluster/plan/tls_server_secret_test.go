package plan

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

func TestTLSReadyChecksServerSecret(t *testing.T) {
	ca, err := pki.NewCA("company", issued, issued.Add(30*day))
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(pki.Request{DNSNames: []string{"cfg.test"}, NotBefore: issued, NotAfter: issued.Add(day)})
	if err != nil {
		t.Fatal(err)
	}
	w := securedWorld(t)
	w.Cluster.Spec.TLS.ServerSecretName = "own"
	w.at(time.Hour)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonServerSecretUnusable)

	w.Certificates.Server = &corev1.Secret{Data: map[string][]byte{"tls.crt": pair.Certificate, "tls.key": ca.Pair.Key}}
	w.at(2 * time.Hour)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonServerSecretUnusable)

	w.Certificates.Server.Data["tls.key"] = pair.Key
	w.at(3 * time.Hour)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)

	w.at(2 * day)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonServerSecretUnusable)
}
