package configexport

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Admission policies may require labels, such as a team's. So each object that the operator creates inherits the
// labels of the export, and of the object that it copies.

// trackingDomains are the label domains by which controllers and deploy tools find, and prune, their own objects.
var trackingDomains = []string{
	"conclave.dev", "argoproj.io", "toolkit.fluxcd.io", "applyset.kubernetes.io",
	"kapp.k14s.io", "objectset.rio.cattle.io",
}

// writerDomains are the label domains by which other controllers find the objects whose content they write:
// OpenShift's CA injection, trust-manager, Kyverno and Config Syncer. Such a controller would overwrite or delete a
// copy. Other controllers go by annotations, which no copy inherits.
var writerDomains = []string{
	"config.openshift.io", "trust.cert-manager.io", "generate.kyverno.io", "kubed.appscode.com",
}

// instanceLabel is the label by which Argo CD may prune an object that has no owner.
const instanceLabel = "app.kubernetes.io/instance"

// isInDomains reports whether a label's prefix is one of the domains, or a subdomain.
func isInDomains(key string, domains []string) bool {
	prefix, _, _ := strings.Cut(key, "/")
	return slices.ContainsFunc(domains, func(domain string) bool {
		return prefix == domain || strings.HasSuffix(prefix, "."+domain)
	})
}

// inheritedLabels merges the labels of some objects, without those of trackingDomains and writerDomains. Later
// objects win, and nil is skipped.
func inheritedLabels(from ...client.Object) labels.Set {
	inherited := labels.Set{}
	for _, object := range from {
		if object == nil {
			continue
		}
		for key, value := range object.GetLabels() {
			if !isInDomains(key, trackingDomains) && !isInDomains(key, writerDomains) {
				inherited[key] = value
			}
		}
	}
	return inherited
}

// objectLabels returns the labels for a write of the export's ConfigMap or Secret, given its current labels.
// Normally, inherited labels only fill gaps: an object with team=a keeps that, even if the export has team=b.
// With spec.copyOf, the object mirrors a user's ConfigMap (o.original), so the inherited values win.
func (o *observed) objectLabels(current labels.Set) labels.Set {
	inherited := inheritedLabels(o.export, o.original)
	if !o.export.Spec.Retention.OwnedByWorkloads {
		delete(inherited, instanceLabel)
	}
	merged := labels.Merge(current, inherited)
	if o.original == nil { // The export may have adopted the object, so keep the values that its creator chose.
		merged = labels.Merge(inherited, current)
	}
	merged[v1.LabelExport] = o.export.Name
	return merged
}

// labelsForCopy returns the labels for a trial's copy or for the saved old content: the inherited labels, plus
// key=value.
func (o *observed) labelsForCopy(key, value string) labels.Set {
	merged := inheritedLabels(o.export, o.original, o.object)
	merged[key] = value
	return merged
}
