package v1

const (
	// AnnotationEmptyLayers, on the ConfigChannel of an environment, lists the layers in which the ConfigSet declares
	// no key, as a JSON array. If the store rejects a rollout only for these empty layers, the operator forces it.
	AnnotationEmptyLayers = "conclave.dev/empty-layers"
	// AnnotationRetiredTime, on a ConfigChannel or ConfigExport, is when its ConfigSet stopped declaring it.
	AnnotationRetiredTime = "conclave.dev/retired-time"
)

// Environment is one stage of a ConfigSet's rollouts. It gets the keys of base/, and its own folder overrides them.
type Environment struct {
	// name is also the name of the environment's folder, which may be missing.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +kubebuilder:validation:XValidation:rule="self != 'base'",message="base/ holds the keys of all environments; choose another name"
	Name string `json:"name"`

	// restart lists the workloads of this namespace that read the environment's ConfigMap. One extra pod
	// tries each change before they restart. It needs the chart value rbac.restartWorkloads.
	// +optional
	// +nullable
	// +listType=map
	// +listMapKey=kind
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=16
	Restart []Workload `json:"restart,omitempty"`

	// channel adjusts the environment's ConfigChannel. It gets a shared change after the previous entry's channel.
	// +optional
	// +kubebuilder:default={}
	Channel EnvironmentChannel `json:"channel,omitzero"`

	// export adjusts the environment's ConfigExport. An entry without export and restart gets only a channel.
	// +optional
	// +nullable
	Export *EnvironmentExport `json:"export,omitempty"`
}

// EnvironmentChannel has the fields of a ConfigChannel that an environment may choose.
type EnvironmentChannel struct {
	// name is the name of the ConfigChannel and its channel. The default is CONFIGSET-ENVIRONMENT.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`

	ChannelSettings `json:",inline"`
}

// These rules repeat ConfigExportSpec's rules. A mistake then fails the apply, instead of the operator's later write.

// EnvironmentExport has the fields of a ConfigExport and its source that an environment may choose.
//
// +kubebuilder:validation:XValidation:rule="!has(self.fallback) || !self.fallback || has(self.keys) || has(self.format) && !(self.format in ['Files', 'Tree'])",message="fallback needs the agent's format or keys; set format, such as JSON or Env, or keys"
// +kubebuilder:validation:XValidation:rule="!has(self.format) || self.format != 'TOML' || has(self.keys)",message="format TOML needs keys; name the files to merge"
// +kubebuilder:validation:XValidation:rule="!has(self.fileName) || has(self.format) && !(self.format in ['Files', 'Tree', 'Env']) && !(has(self.fallback) && self.fallback)",message="fileName has no effect with Files, Tree, Env or fallback; remove it"
// +kubebuilder:validation:XValidation:rule="!has(self.names) || has(self.format) && self.format in ['Env', 'Dotenv', 'EnvFile']",message="names applies only to Env, Dotenv and EnvFile; remove it"
// +kubebuilder:validation:XValidation:rule="has(self.keys) || !has(self.format) || self.format == 'Tree' || !has(self.profile) && !has(self.separator)",message="profile and separator apply only to files; name them in keys, or set format Tree"
type EnvironmentExport struct {
	// name is the name of the ConfigExport and its ConfigMap or Secret. The default is CONFIGSET-ENVIRONMENT.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`

	// format is as in a ConfigExport. By default, each file keeps its name, and is merged across the layers
	// field by field: that is Tree, or Files if keys is set.
	// +optional
	Format ExportFormat `json:"format,omitempty"`

	SourceFiles    `json:",inline"`
	ExportSettings `json:",inline"`
}
