package raftcluster

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestInheritedMetadataFollowsSpec(t *testing.T) {
	tier.CI(t)
	c := apiServer(t).ready(t)
	for _, step := range []struct{ metadata, want string }{
		{`{"labels":{"team":"pay"}}`, "pay"},
		{`null`, ""},
	} {
		c.patchSpec(`{"inheritedMetadata":` + step.metadata + `}`)
		for name, object := range map[string]client.Object{
			"cfg":        &appsv1.StatefulSet{},
			"cfg-peers":  &corev1.Service{},
			"cfg-admin":  &corev1.Secret{},
			"cfg-tls":    &corev1.Secret{},
			"data-cfg-2": &corev1.PersistentVolumeClaim{},
		} {
			awaitObject(c, object, name, func(live client.Object) bool { return live.GetLabels()["team"] == step.want })
			if secret, ok := object.(*corev1.Secret); ok && len(secret.Data) == 0 {
				t.Errorf("Secret %s: got no data, want it unchanged", name)
			}
		}
	}
}
