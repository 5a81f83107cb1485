package configset

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/exchange"
)

// hasSources reports whether a ConfigSet takes keys from ConfigMaps or Secrets.
func hasSources(set *v1.ConfigSet) bool { return len(set.Spec.DataFrom)+len(set.Spec.SecretData) > 0 }

// readSources reads a ConfigSet's ConfigMaps and Secrets into o.declared, or sets o.dataFailure. It gets each
// object from the API server, because a cache would hold all such objects of the Kubernetes cluster.
func (o *observed) readSources(ctx context.Context, live client.Reader) {
	if !hasSources(o.set) || o.set.DeletionTimestamp != nil {
		return
	}
	var all []exchange.ConfigData
	digest := exchange.NewSourceDigest()
	size := 0
	for _, source := range o.set.Spec.DataFrom {
		data, failure := o.readConfigMap(ctx, live, source)
		for _, item := range data.Items() {
			size += len(item.Key) + len(item.Value)
		}
		if size > v1.MaxConfigBytes {
			failure = configsync.TooLarge()
		}
		o.dataFailure = failure
		if failure.Reason != "" {
			return
		}
		digest.AddConfigMap(data)
		isEmpty := len(data.Data)+len(data.BinaryData) == 0
		if !isEmpty || !source.Optional {
			all = append(all, data)
		}
	}
	if len(o.set.Spec.SecretData) > 0 {
		secret := exchange.ConfigData{Origin: exchange.SecretOrigin}
		secret.BinaryData, o.dataFailure = readSecrets(ctx, live, o.set, digest)
		if o.dataFailure.Reason != "" {
			return
		}
		all = append(all, secret)
	}
	o.sourceDigest = digest.String()
	o.declare(all)
}

// readConfigMap returns the data of one entry of spec.dataFrom, and the reason why it is unusable, if any. A
// missing optional ConfigMap counts as empty. It also fills o.sourceAnnotations.
func (o *observed) readConfigMap(ctx context.Context, live client.Reader, source v1.DataSource) (
	exchange.ConfigData, configsync.ConditionReason,
) {
	name := source.ConfigMapName
	configMap := new(corev1.ConfigMap)
	var failure configsync.ConditionReason
	switch err := live.Get(ctx, client.ObjectKey{Namespace: o.set.Namespace, Name: name}, configMap); {
	case apierrors.IsNotFound(err) && source.Optional:
	case apierrors.IsNotFound(err):
		failure = configsync.Reasonf(v1.ReasonConfigMapMissing,
			"ConfigMap %s doesn't exist, so no key changes. Create it, or correct spec.dataFrom. "+
				"If kustomize generates it, add Conclave's kustomize component, which appends the hash.", name)
	case err != nil:
		failure = configsync.Reasonf(v1.ReasonConfigMapMissing, "The operator can't read ConfigMap %s, so no key changes: %v",
			name, err)
	case configMap.Labels[v1.LabelExport] != "":
		failure = configsync.Reasonf(v1.ReasonDataInvalid, "A ConfigExport writes ConfigMap %s, which could feed the keys back in a loop. "+
			"Name another ConfigMap in spec.dataFrom.", name)
	default:
		o.sourceAnnotations[name] = configMap.Annotations
	}
	return exchange.ConfigData{Origin: "ConfigMap " + name, Prefix: source.Prefix,
		Data: configMap.Data, BinaryData: configMap.BinaryData}, failure
}
