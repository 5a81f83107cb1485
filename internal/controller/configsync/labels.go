package configsync

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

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

// isInDomains reports whether a label's prefix is one of the domains, or a subdomain.
func isInDomains(key string, domains []string) bool {
	prefix, _, _ := strings.Cut(key, "/")
	return slices.ContainsFunc(domains, func(domain string) bool {
		return prefix == domain || strings.HasSuffix(prefix, "."+domain)
	})
}

// InheritedLabels merges the labels of some objects, without the labels of trackingDomains and writerDomains. Later
// objects win, and nil is skipped.
func InheritedLabels(from ...client.Object) labels.Set {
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
