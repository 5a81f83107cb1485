package v1

// DisruptionBudgetSpec controls the members' PodDisruptionBudget.
type DisruptionBudgetSpec struct {
	// mode Managed maintains a PodDisruptionBudget that refuses any eviction that would
	// cost the quorum. Disabled removes it, so a drain can then stop the cluster.
	// +optional
	// +kubebuilder:default=Managed
	Mode *DisruptionBudgetMode `json:"mode,omitempty"`
}

// DisruptionBudgetMode controls whether the operator maintains a PodDisruptionBudget.
// +kubebuilder:validation:Enum=Managed;Disabled
type DisruptionBudgetMode string

const (
	// DisruptionBudgetManaged maintains a PodDisruptionBudget.
	DisruptionBudgetManaged DisruptionBudgetMode = "Managed"
	// DisruptionBudgetDisabled creates no PodDisruptionBudget.
	DisruptionBudgetDisabled DisruptionBudgetMode = "Disabled"
)
