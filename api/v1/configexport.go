package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// KindConfigExport is the kind of ConfigExport.
	KindConfigExport = "ConfigExport"
	// LabelExport holds the ConfigExport's name on its ConfigMap or Secret.
	LabelExport = "conclave.dev/export"
	// LabelAdopt holds a ConfigExport's name on a ConfigMap or Secret of that name without a controller.
	// It is the owner's consent: that export takes the object over, and never deletes it.
	LabelAdopt = "conclave.dev/adopt"
	// LabelPrevious holds the ConfigExport's name on the object that saves its old content until pods have
	// tested the new content.
	LabelPrevious = "conclave.dev/previous"
	// AnnotationExportPrefix and a ConfigExport's name form the pod template
	// annotation that restarts a workload.
	AnnotationExportPrefix = "export.conclave.dev/"
	// AnnotationTemplatePrefix and a ConfigExport's name form the annotation on its original ConfigMap that
	// overrides spec.templateHash.
	AnnotationTemplatePrefix = "template.conclave.dev/"
	// LabelDigestPrefix and a ConfigExport's name form the label on a workload that
	// records which content its pods run. The label is outside the pod template.
	LabelDigestPrefix = "digest.conclave.dev/"
	// LabelTrial holds the ConfigExport's name on the ReplicaSet, the pods and the ConfigMap or Secret of a
	// trial. A trial runs a change on extra (canary) pods.
	LabelTrial = "conclave.dev/trial"
	// LabelFailedTrial holds the ConfigExport's name on the failed trial pod that it keeps for its log.
	LabelFailedTrial = "conclave.dev/failed-trial"
	// AnnotationCrashLog holds the last lines that the failed trial pod's container wrote before it crashed.
	AnnotationCrashLog = "conclave.dev/crash-log"
	// AnnotationDigest holds the digest of the content that a ConfigExport last wrote, on its ConfigMap or Secret.
	AnnotationDigest = "conclave.dev/digest"
	// FallbackKey is the ConfigMap key of the copy for conclave agent --fallback.
	FallbackKey = "fallback"
)

// ConfigExport copies a prefix to a ConfigMap or Secret of the same name. By default, that copy outlives it.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:path=configexports,singular=configexport,categories=conclave
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.cluster.name`
// +kubebuilder:printcolumn:name="Prefix",type=string,JSONPath=`.spec.source.prefix`
// +kubebuilder:printcolumn:name="Revision",type=integer,JSONPath=`.status.revision`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Generation",type=integer,JSONPath=`.metadata.generation`
// +kubebuilder:printcolumn:name="Observed",type=integer,JSONPath=`.status.observedGeneration`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63",message="the name must have at most 63 characters: a label and an annotation contain it"
// +kubebuilder:validation:XValidation:rule="!has(self.spec.copyOf) || self.spec.copyOf != self.metadata.name",message="spec.copyOf names the export's own copy; give the ConfigExport another name, such as NAME-live"
type ConfigExport struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec is the desired state.
	Spec ConfigExportSpec `json:"spec"`

	// status is the state that the operator last observed.
	// +optional
	// +kubebuilder:default={observedGeneration:-1}
	Status ConfigExportStatus `json:"status,omitzero"`
}

// ConfigExportList is a list of ConfigExports.
//
// +kubebuilder:object:root=true
type ConfigExportList struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ListMeta `json:"metadata,omitzero"`
	// items are the ConfigExports.
	Items []ConfigExport `json:"items"`
}

// ConfigExportSpec selects up to 1 MiB of keys and their format.
//
// +kubebuilder:validation:XValidation:rule="!has(self.fallback) || !self.fallback || !(self.format in ['Files', 'Tree']) || has(self.source.keys)",message="fallback needs the agent's format or keys; set format, such as JSON or Env, or source.keys"
// +kubebuilder:validation:XValidation:rule="self.format != 'TOML' || has(self.source.keys)",message="format TOML needs source.keys; name the files to merge"
// +kubebuilder:validation:XValidation:rule="!has(self.fileName) || !(self.format in ['Files', 'Tree', 'Env']) && !(has(self.fallback) && self.fallback)",message="fileName has no effect with Files, Tree, Env or fallback; remove it"
// +kubebuilder:validation:XValidation:rule="!has(self.names) || self.format in ['Env', 'Dotenv', 'EnvFile']",message="names applies only to Env, Dotenv and EnvFile; remove it"
// +kubebuilder:validation:XValidation:rule="has(self.source.keys) || self.format == 'Tree' || !has(self.source.profile) && !has(self.source.separator)",message="profile and separator apply only to files; name them in keys, or set format Tree"
// +kubebuilder:validation:XValidation:rule="!has(self.rollout) || has(self.source.channel)",message="rollout needs a channel; create a ConfigChannel, and name it in source.channel"
// +kubebuilder:validation:XValidation:rule="!has(self.rollout) || has(self.restart) && self.restart.exists(w, w.kind != 'Rollout')",message="rollout needs pods to judge a change; name a Deployment, StatefulSet or DaemonSet in restart"
// +kubebuilder:validation:XValidation:rule="!has(self.rollout) || !has(self.fallback) || !self.fallback",message="a fallback holds only the stable release; remove rollout, and give the agent --channel"
// +kubebuilder:validation:XValidation:rule="!has(self.copyOf) || has(self.source.channel) && has(self.source.prefix) && self.format == 'Files' && !has(self.source.keys) && !has(self.source.overlays)",message="copyOf needs the keys unchanged, from a channel; set source.channel and source.prefix, and remove format, source.keys and source.overlays"
// +kubebuilder:validation:XValidation:rule="!has(self.retention) || !has(self.retention.ownedByWorkloads) || !self.retention.ownedByWorkloads || has(self.restart) && size(self.restart) > 0",message="retention.ownedByWorkloads needs a workload; name one in restart"
// +kubebuilder:validation:XValidation:rule="!has(self.templateHash) || has(self.copyOf) && has(self.rollout) && has(self.restart) && size(self.restart) == 1 && (!has(self.target) || self.target == 'ConfigMap')",message="templateHash is for one workload's copy of a ConfigMap; set copyOf and rollout, name one workload in restart, and remove target"
type ConfigExportSpec struct {
	// cluster is the RaftCluster to read from.
	Cluster ClusterReference `json:"cluster"`

	// source selects the keys.
	Source ExportSource `json:"source"`

	// copyOf names the original: the ConfigMap that a ConfigSet writes to source.prefix. The keys are
	// then optional. A new copy is created from the original, without a rollout. If the original is
	// emptied, a rollout empties the copy. If the original is deleted, the copy keeps its content.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	CopyOf string `json:"copyOf,omitempty"`

	// templateHash gives each pod template its own copy, named NAME-HASH. When the hash changes, that copy gets
	// the original's content at once, without a trial. Earlier copies keep their content, and are deleted with
	// the workload's revisions. conclave protect --post-render sets it.
	// +optional
	// +kubebuilder:validation:Pattern=`^[0-9a-f]{10}$`
	TemplateHash string `json:"templateHash,omitempty"`

	// restart lists workloads of this namespace to restart when the content
	// changes, at most once in 10 s. It needs the chart value rbac.restartWorkloads.
	// +optional
	// +nullable
	// +listType=map
	// +listMapKey=kind
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	Restart []Workload `json:"restart,omitempty"`

	// format Files makes one file per key, and Env one variable per key, for envFrom. Tree is like Files, but
	// merges each file across the layers field by field. The others make one file, as conclave render does.
	// With source.keys, Files is the same as Tree, and the others merge all the files.
	// +optional
	// +kubebuilder:default=Files
	Format ExportFormat `json:"format,omitempty"`

	ExportSettings `json:",inline"`
}

// ExportSettings are the fields that a ConfigExport shares with an environment of a ConfigSet.
type ExportSettings struct {
	// target is the kind of the copy. The default is ConfigMap. Sensitive keys need Secret.
	// After a change, delete the copy of the other kind.
	// +optional
	Target ExportTarget `json:"target,omitempty"`

	// fileName names the one file. The default is config.json, config.yaml,
	// config.toml, config.properties or config.env.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$`
	FileName string `json:"fileName,omitempty"`

	// names is the letter case of variable names. The default is Upper.
	// +optional
	// +kubebuilder:validation:Enum=Upper;Keep
	Names string `json:"names,omitempty"`

	// fallback writes only the file "fallback", for conclave agent --fallback. The
	// source, format and names must equal the agent's. With source.keys, format Files
	// matches an agent without --format.
	// +optional
	Fallback bool `json:"fallback,omitempty"`

	// rollout tries each change on extra pods, watches the workloads' update, and returns
	// to the stable content if either fails. It needs source.channel and restart.
	// +optional
	Rollout *ExportRollout `json:"rollout,omitempty"`

	// retention controls whether the copy outlives the ConfigExport.
	// +optional
	// +nullable
	Retention ExportRetention `json:"retention,omitzero"`

	// reconcilePolicy Paused stops all changes to the copy and all restarts, and ends a trial.
	// +optional
	// +kubebuilder:default=Managed
	ReconcilePolicy ReconcilePolicy `json:"reconcilePolicy,omitempty"`
}

// ExportRetention controls whether a ConfigMap or Secret outlives its ConfigExport.
type ExportRetention struct {
	// whenDeleted Retain, the default, gives the copy the label conclave.dev/adopt in place of an owner reference.
	// Delete deletes the copy with the ConfigExport, unless it was once retained or adopted.
	// +optional
	WhenDeleted RetentionPolicy `json:"whenDeleted,omitempty"`

	// ownedByWorkloads makes the workloads in spec.restart the copy's owners. The copy then outlives the
	// ConfigExport, and Kubernetes deletes it once the ConfigExport and all of those workloads are gone.
	// Until a workload exists, the copy is deleted with the ConfigExport, unless whenDeleted is Retain.
	// +optional
	OwnedByWorkloads bool `json:"ownedByWorkloads,omitempty"`
}

// ExportRollout makes a ConfigExport a reader of its channel, whose pods test each change.
// Exports that share a channel and a workload try each change together.
type ExportRollout struct {
	// trialPods is the number of extra (canary) pods of each Deployment that try a change first.
	// With 0, the operator only watches the update.
	// +optional
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10
	TrialPods *int32 `json:"trialPods,omitempty"`

	// requireTrial keeps a change waiting while its trial finds no node, quota or volume. Otherwise
	// the update begins after the channel's timeout, if the strategy lets a pod be unavailable.
	// +optional
	RequireTrial bool `json:"requireTrial,omitempty"`
}

// ExportSource selects keys of a store.
//
// +kubebuilder:validation:XValidation:rule="!has(self.release) || !has(self.channel)",message="a channel chooses the release; set only one of release and channel"
// +kubebuilder:validation:XValidation:rule="has(self.prefix) || (has(self.channel) && !has(self.overlays))",message="set prefix, or only channel to merge that channel's layers"
type ExportSource struct {
	// namespace is the store namespace. The default is the name of the
	// ConfigExport's Kubernetes namespace, which needs no access rule.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`

	// prefix ends in "/", or is empty for the whole namespace. Omit it and overlays
	// to merge the layers of channel.
	// +optional
	// +kubebuilder:validation:MaxLength=511
	// +kubebuilder:validation:XValidation:rule="size(self) == 0 || self.endsWith('/')",message="must end in /, such as db/, or be empty"
	Prefix string `json:"prefix"`

	// overlays are prefixes to merge over prefix. Later ones win. Each must have a key,
	// unless it is optional.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=511
	// +kubebuilder:validation:XValidation:rule="self.all(p, p.endsWith('/'))",message="each overlay must end in /, such as prod/"
	Overlays []string `json:"overlays,omitempty"`

	SourceFiles `json:",inline"`

	// optional lists the overlays and keys that may be absent, spelled as in those fields.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	Optional []string `json:"optional,omitempty"`

	// release names a release to read instead of the current keys.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	Release string `json:"release,omitempty"`

	// channel names a channel whose stable release to read instead of the current keys.
	// Without rollout, the export gets a change within 10 s after its rollout's last step.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9][-._a-zA-Z0-9]*$`
	Channel string `json:"channel,omitempty"`
}

// SourceFiles selects the files that an export merges.
type SourceFiles struct {
	// keys are files, relative to each layer, whose content is exported. Later ones
	// win. Each must exist in some layer, unless it is optional.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=512
	Keys []string `json:"keys,omitempty"`

	// profile selects the documents of a file as Spring does, such as "prod,eu".
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Profile string `json:"profile,omitempty"`

	// separator joins the levels of a variable's name. The default is "_".
	// +optional
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_]{1,8}$`
	Separator string `json:"separator,omitempty"`
}

// ExportTarget is the kind of object that a ConfigExport writes.
// +kubebuilder:validation:Enum=ConfigMap;Secret
type ExportTarget string

// The targets of a ConfigExport.
const (
	TargetConfigMap ExportTarget = "ConfigMap"
	TargetSecret    ExportTarget = "Secret"
)

// ExportFormat is the layout of an exported ConfigMap or Secret.
// +kubebuilder:validation:Enum=Files;Tree;Env;JSON;YAML;Properties;Dotenv;EnvFile;TOML
type ExportFormat string

// The formats of a ConfigExport.
const (
	ExportFiles      ExportFormat = "Files"
	ExportTree       ExportFormat = "Tree"
	ExportEnv        ExportFormat = "Env"
	ExportJSON       ExportFormat = "JSON"
	ExportYAML       ExportFormat = "YAML"
	ExportProperties ExportFormat = "Properties"
	ExportDotenv     ExportFormat = "Dotenv"
	ExportEnvFile    ExportFormat = "EnvFile"
	ExportTOML       ExportFormat = "TOML"
)

// Workload names an object with a pod template.
type Workload struct {
	// kind is the workload's kind in apps/v1, or Argo's Rollout, which is only restarted.
	// +kubebuilder:validation:Enum=Deployment;StatefulSet;DaemonSet;Rollout
	Kind string `json:"kind"`

	// name is the workload's name.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
}

// ConfigExportStatus is the observed state of a ConfigExport.
type ConfigExportStatus struct {
	SyncStatus `json:",inline"`

	// digest is a hash of the content. For a Secret the hash is keyed, so it can't be used to guess values.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	Digest string `json:"digest,omitempty"`

	// previousDigest is the digest before the last change, for an export of a channel.
	// The export may return to that content even if it lacks a file or an overlay.
	// +optional
	// +kubebuilder:validation:MaxLength=64
	PreviousDigest string `json:"previousDigest,omitempty"`

	// secretName names the Secret that the export has written, while it exists.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	SecretName string `json:"secretName,omitempty"`

	// changes counts the changes of digest.
	// +optional
	Changes int64 `json:"changes,omitempty"`

	// filledOverlays is no longer set.
	// +optional
	// +listType=atomic
	FilledOverlays []string `json:"filledOverlays,omitempty"`

	// sources is no longer set.
	// +optional
	// +listType=atomic
	Sources []string `json:"sources,omitempty"`

	// pendingRestarts lists the workloads that still need a restart for digest.
	// +optional
	// +listType=atomic
	PendingRestarts []Workload `json:"pendingRestarts,omitempty"`

	// restartedTime is when the operator last restarted a workload.
	// +optional
	RestartedTime *metav1.Time `json:"restartedTime,omitempty"`

	// sourceHash identifies the cluster, source, format and target that the export last read.
	// +optional
	SourceHash string `json:"sourceHash,omitempty"`

	// awaitsRelease is set while the channel's stable release lacks the keys of spec.copyOf, or is
	// older than the copy. The copy's own content then counts as stable. With skippedTrial, it stays set until
	// the new pods run.
	// +optional
	AwaitsRelease bool `json:"awaitsRelease,omitempty"`

	// templateHash is spec.templateHash of the copy that this status describes.
	// +optional
	TemplateHash string `json:"templateHash,omitempty"`

	// skippedTrial is set if the last change of the content came with another spec.templateHash, and so had no trial.
	// +optional
	SkippedTrial bool `json:"skippedTrial,omitempty"`

	// pairedPodSpecs is a hash of the workloads' pod specs when the original last equaled the stable content.
	// It is set with spec.copyOf, unless each template has its own copy.
	// +optional
	PairedPodSpecs string `json:"pairedPodSpecs,omitempty"`

	// templateAhead is set while a workload has a new pod spec, and the original's change that came with it
	// isn't stable.
	// +optional
	TemplateAhead bool `json:"templateAhead,omitempty"`

	// unused is set if the export has spec.rollout, and no pod template in spec.restart refers to the copy.
	// +optional
	Unused bool `json:"unused,omitempty"`

	// standby is set with spec.templateHash if the workload's pod template, when last seen, named another copy.
	// +optional
	Standby bool `json:"standby,omitempty"`

	// adoptsCopy is set if a new export keeps the copy that it found, as after a restore, until digest is set.
	// +optional
	AdoptsCopy bool `json:"adoptsCopy,omitempty"`

	// wasImmutable is set from when the ConfigMap or Secret is immutable until it has been deleted, and no pod
	// uses its name. Nodes may serve its old content for that long.
	// +optional
	WasImmutable bool `json:"wasImmutable,omitempty"`

	// delivery says whether the pods run the stable release. It is set for an export of a channel.
	// +optional
	Delivery *ExportDelivery `json:"delivery,omitempty"`

	// untried is set while the export withholds content of the stable release that no pod has tested, for
	// example after an edit of spec.source.
	// +optional
	Untried *ExportUntried `json:"untried,omitempty"`

	// rollout describes the running or last candidate. It is set while spec.rollout is in effect.
	// +optional
	Rollout *ExportRolloutStatus `json:"rollout,omitempty"`

	// advice has the sentences that a ConfigSet's verdict quotes.
	// +optional
	Advice ExportAdvice `json:"advice,omitzero"`
}

// ExportAdvice says what keeps a change from an export's pods, and what a person can do. Each field is text for
// people, and is empty unless it applies.
type ExportAdvice struct {
	// rejection says why the export rejected status.rollout.release, and how to see the failed pod's log.
	// +optional
	Rejection string `json:"rejection,omitempty"`

	// manualUpdate names the first workload that tests no change, because Kubernetes doesn't replace its pods.
	// +optional
	ManualUpdate string `json:"manualUpdate,omitempty"`

	// stuckPod names the first old pod that blocks the update of a StatefulSet.
	// +optional
	StuckPod string `json:"stuckPod,omitempty"`
}
