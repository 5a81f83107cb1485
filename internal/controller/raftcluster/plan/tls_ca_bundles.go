package plan

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// Bundles is the state of the CA bundle's copies. A namespace that doesn't exist needs no copy.
type Bundles struct {
	// Pending lists the namespaces whose copy the operator has yet to check or write.
	Pending []string
	// Problems explains, by namespace, why the operator can't write a copy.
	Problems map[string]string
}

// BundleNamespaces lists the other namespaces that get a copy of the CA bundle. "*" adds none, because the operator may
// not list namespaces, and would otherwise write a ConfigMap into every namespace of the Kubernetes cluster.
func (o *Observed) BundleNamespaces() []string {
	if !o.UsesTLS() {
		return nil
	}
	names := slices.Compact(slices.Sorted(slices.Values(o.Cluster.Spec.ConfigFrom.Namespaces)))
	return slices.DeleteFunc(names, func(name string) bool { return name == "*" || name == o.Cluster.Namespace })
}

// BundleUpdate returns the ConfigMap to write in a namespace, given the one that is
// there or nil. It returns neither a ConfigMap nor a problem if the copy is current.
func BundleUpdate(o *Observed, namespace string, live *corev1.ConfigMap) (write *corev1.ConfigMap, problem string) {
	wanted := resources.CAConfigMapCopy(resources.Input{Cluster: o.Cluster, Authorities: o.Certificates.Bundle()},
		namespace)
	bundle := wanted.Data[pki.FileCABundle]
	switch {
	case live == nil:
		return wanted, ""
	// The ConfigMap is the operator's own copy for this cluster.
	case live.Annotations[v1.AnnotationCAOf] == wanted.Annotations[v1.AnnotationCAOf] && len(live.OwnerReferences) == 0:
		write = live.DeepCopy()
		resources.Inherit(write, o.Cluster.Spec.InheritedMetadata)
		if live.Data[pki.FileCABundle] == bundle && sameMetadata(live, write) {
			return nil, ""
		}
		write.Data = wanted.Data
		return write, ""
	case strings.Contains(live.Data[pki.FileCABundle], strings.TrimSpace(bundle)):
		return nil, "" // Another tool keeps it current, such as trust-manager.
	}
	return nil, fmt.Sprintf("ConfigMap %s lacks the CA and is not the operator's copy. Delete it if nothing else uses it, or add the CA to it", live.Name)
}

// bundlesCurrent derives [v1.ConditionCABundlesCurrent].
func bundlesCurrent(o *Observed) metav1.Condition {
	name := resources.CAConfigMapName(o.Cluster.Name)
	why := explainf(v1.ReasonBundlesCurrent, "ConfigMap %s is current in each existing namespace that spec.configFrom names", name)
	if len(o.Bundles.Pending) > 0 {
		why = explainf(v1.ReasonBundlesPending, "the operator has yet to update ConfigMap %s in %s",
			name, strings.Join(o.Bundles.Pending, ", "))
	}
	var problems []string
	for _, namespace := range sortedNames(o.Bundles.Problems) {
		problems = append(problems, "namespace "+namespace+": "+o.Bundles.Problems[namespace])
	}
	if len(problems) > 0 {
		why = explanation{Reason: v1.ReasonBundleNotWritten, Message: strings.Join(problems, "; ")}
	}
	return trueIfReason(v1.ConditionCABundlesCurrent, why, v1.ReasonBundlesCurrent)
}
