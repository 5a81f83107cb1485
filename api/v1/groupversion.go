package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the API group and version of the types in this package.
var GroupVersion = schema.GroupVersion{Group: "conclave.dev", Version: "v1"}

// KindRaftCluster is the kind of RaftCluster.
const KindRaftCluster = "RaftCluster"

// AddToScheme registers this package's types with a scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &RaftCluster{}, &RaftClusterList{}, &ConfigSet{},
		&ConfigSetList{}, &ConfigExport{}, &ConfigExportList{},
		&ConfigChannel{}, &ConfigChannelList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
