package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DeliveryState says how far a ConfigExport has brought its channel's stable release.
type DeliveryState string

// The states of a delivery.
const (
	// DeliveryPending means that the content isn't stable, isn't written, or still needs a restart or a test.
	DeliveryPending DeliveryState = "Pending"
	// DeliveryUpdating means that a workload has old pods, or no ready pod.
	DeliveryUpdating DeliveryState = "Updating"
	// DeliveryBaking means that the pods run content that had no trial, and the operator still watches them.
	DeliveryBaking DeliveryState = "Baking"
	// DeliveryComplete means that the pods were seen running the stable content.
	DeliveryComplete DeliveryState = "Complete"
	// DeliveryFailed means that the pods fail now on content that had no trial, or their workload has left the copy.
	DeliveryFailed DeliveryState = "Failed"
	// DeliveryUnused means that no pod template refers to the copy.
	DeliveryUnused DeliveryState = "Unused"
)

// ExportDelivery is the evidence that a ConfigExport's pods run its channel's stable release.
type ExportDelivery struct {
	// state is Pending, Updating, Baking, Complete, Failed or Unused.
	State DeliveryState `json:"state"`

	// message says which evidence is missing. In the state Complete, it names the workloads that were left behind.
	// +optional
	Message string `json:"message,omitempty"`

	// release names the stable release that the export last read.
	// +optional
	Release string `json:"release,omitempty"`

	// releaseDigest is a hash of the export's content in that release, like status.digest.
	// +optional
	ReleaseDigest string `json:"releaseDigest,omitempty"`

	// digest is the status.digest that this record describes.
	// +optional
	Digest string `json:"digest,omitempty"`

	// templateHash is the status.templateHash that this record describes.
	// +optional
	TemplateHash string `json:"templateHash,omitempty"`

	// awaited lists the workloads whose pods haven't been seen running digest.
	// +optional
	// +listType=atomic
	Awaited []Workload `json:"awaited,omitempty"`

	// bake is set while the operator watches content that came with a pod template.
	// +optional
	Bake *ExportBake `json:"bake,omitempty"`

	// proven lists the last five digests that a copy has delivered. With a new pod template, they need no bake.
	// +optional
	// +listType=atomic
	Proven []string `json:"proven,omitempty"`

	// unproven lists a copy's last five digests that were withdrawn, or didn't finish their bake. A return to
	// one of them gets a full trial.
	// +optional
	// +listType=atomic
	Unproven []string `json:"unproven,omitempty"`

	// withdrawn lists the digests in unproven that were withdrawn.
	// +optional
	// +listType=atomic
	Withdrawn []string `json:"withdrawn,omitempty"`

	// edits lists the last five intervals in which the copy had a manual edit, as FROM/TO. TO is empty until the repair.
	// +listType=atomic
	// +optional
	Edits []string `json:"edits,omitempty"`
}

// ExportBake records how pods fare on content that had no trial.
type ExportBake struct {
	// digest is a hash of that content, like status.digest.
	Digest string `json:"digest"`

	// untilReady ends the bake as soon as the pods run. It is set for proven content, and for an export's first.
	// +optional
	UntilReady bool `json:"untilReady,omitempty"`

	// startTime is when all new pods were first ready together. A crash loop before that time is over.
	// +optional
	StartTime *metav1.Time `json:"startTime,omitempty"`

	// failures is a count of failures that a stored status may still hold. The operator no longer writes it.
	// +optional
	Failures int32 `json:"failures,omitempty"`

	// failure says why the bake fails, and stalls the ConfigSet. It is set only if Kubernetes has given up the
	// update, the content was withdrawn before, or the workload has left the copy.
	// +optional
	Failure string `json:"failure,omitempty"`

	// pods records when each new pod last lost its readiness, because an exit by design erases that from its status.
	// +optional
	// +listType=atomic
	Pods []ExportPod `json:"pods,omitempty"`
}
