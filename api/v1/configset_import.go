package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The keys of an import are required. So its source can't add a file to a team's pods, and the manifests show
// every key that a ConfigSet writes.

// Import names files that a channel, the source, serves. Each is merged across the source's layers.
type Import struct {
	// namespace is the source's store namespace. configsets:NAMESPACE needs the read permission
	// on the source's layers.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace"`

	// channel is the source's name. The source must have layers.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9][-._a-zA-Z0-9]*$`
	Channel string `json:"channel"`

	// keys names the files, relative to the source's layers, such as kafka.yaml.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[-_a-zA-Z0-9][-._a-zA-Z0-9]*$`
	Keys []string `json:"keys"`

	// prefix goes between the ConfigSet's prefix and the files' names, such as base/.
	// +optional
	// +kubebuilder:validation:MaxLength=511
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || self.endsWith('/') && !('/' + self).matches('/[.]{0,2}/|[[:cntrl:]]')",message="must end in / and have no control character and no empty, . or .. segment, such as base/"
	Prefix string `json:"prefix,omitempty"`
}

// ImportStatus is the observed state of one entry of spec.imports.
type ImportStatus struct {
	// namespace is the source's store namespace.
	Namespace string `json:"namespace"`

	// channel is the source's name.
	Channel string `json:"channel"`

	// state is Current, Overridden, Behind or Failed while the import follows the source's stable release. It is
	// Trying, Overdue, Accepted or Rejected while the import has a candidate.
	State ImportState `json:"state"`

	// message explains the state.
	// +optional
	Message string `json:"message,omitempty"`

	// release is the source's release from which the keys were last copied.
	// +optional
	Release string `json:"release,omitempty"`

	// rollout is the ID of the source's last rollout whose candidate the import took.
	// +optional
	Rollout int64 `json:"rollout,omitempty"`

	// takenTime is when the import first took that candidate.
	// +optional
	TakenTime *metav1.Time `json:"takenTime,omitempty"`

	// lastRejection says why the import last rejected a candidate. It stays until the import accepts one.
	// +optional
	LastRejection string `json:"lastRejection,omitempty"`

	// overriddenFields names up to 20 fields that the source has changed, and for which a later layer or file has
	// another value. A sensitive file is named as a whole.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=20
	OverriddenFields []string `json:"overriddenFields,omitempty"`
}

// ImportState says how far an import has got. The own channels are the ConfigChannels that roll out its keys.
type ImportState string

const (
	// ImportCurrent means that the own channels have rolled out the source's stable release.
	ImportCurrent ImportState = "Current"
	// ImportOverridden means that they have, but their readers get other values for fields that the source changed.
	ImportOverridden ImportState = "Overridden"
	// ImportBehind means that they haven't, or that the import can't try the source's candidate now.
	ImportBehind ImportState = "Behind"
	// ImportFailed means that the source's files can't be read or stored. The last imported values stay.
	ImportFailed ImportState = "Failed"
	// ImportTrying means that the own channels are rolling out the source's candidate.
	ImportTrying ImportState = "Trying"
	// ImportOverdue means that they took too long, so the source no longer waits for them.
	ImportOverdue ImportState = "Overdue"
	// ImportAccepted means that they have rolled out the candidate.
	ImportAccepted ImportState = "Accepted"
	// ImportRejected means that one of them withdrew the candidate, or that its files can't be stored.
	ImportRejected ImportState = "Rejected"
)
