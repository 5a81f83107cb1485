package configset

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document/environments"
)

// Each entry of spec.environments gets a ConfigChannel, and usually a ConfigExport. These are the ConfigSet's children.
// This file builds them, without I/O.

// checkEnvironments sets o.dataFailure if a key belongs to no environment, or if an entry is invalid. Call it once the
// ConfigSet's own keys are declared.
func (o *observed) checkEnvironments() {
	if len(o.set.Spec.Environments) == 0 || o.dataFailure.Reason != "" || o.set.DeletionTimestamp != nil {
		return
	}
	if err := environments.Check(configsync.Environments(o.set), o.set.Spec.Prefix, o.allKeys()); err != nil {
		o.dataFailure = configsync.Reasonf(v1.ReasonDataInvalid, "No key changes: %v.", err)
	}
}

// allKeys returns the keys that the ConfigSet declares or imports. It may repeat a key.
func (o *observed) allKeys() []string {
	return slices.AppendSeq(importedKeys(o.set, o.set.Spec.Imports...), maps.Keys(o.declared))
}

// isRetired reports whether a resource is a child that the spec no longer declares.
func (o *observed) isRetired(resource client.Object) bool {
	return metav1.IsControlledBy(resource, o.set) && !configsync.Declares(o.set, resource)
}

// desiredChildren returns the children as the API server stores them, with their defaults.
func (o *observed) desiredChildren() (children []client.Object) {
	for i, e := range configsync.Environments(o.set) {
		entry := o.set.Spec.Environments[i].DeepCopy()
		children = append(children, o.desiredChannel(e, entry))
		if e.Export != "" {
			children = append(children, o.desiredExport(e, entry))
		}
	}
	return children
}

func (o *observed) desiredChannel(e environments.Environment, entry *v1.Environment) *v1.ConfigChannel {
	set := o.set
	channel := &v1.ConfigChannel{
		ObjectMeta: o.childMetadata(e.Channel),
		Spec: v1.ConfigChannelSpec{
			Cluster:         set.Spec.Cluster,
			Namespace:       set.Spec.Namespace,
			Prefix:          set.Spec.Prefix,
			Layers:          e.Layers,
			After:           e.After,
			Retention:       v1.ChannelRetention{WhenDeleted: v1.RetentionDelete},
			ChannelSettings: entry.Channel.ChannelSettings,
		},
	}
	// Git has only the ConfigSet, so its annotation must also force a rollout that the store rejects.
	if digest := set.Annotations[v1.AnnotationForce]; digest != "" {
		channel.Annotations[v1.AnnotationForce] = digest
	}
	// The channel learns which layers are empty on purpose. If any of its layers could be, the deletion of a retired
	// environment's folder, or a mistake while the ConfigSet is paused, would give the pods the base's values.
	if empty := e.EmptyLayers(o.allKeys()); len(empty) > 0 {
		list, _ := json.Marshal(empty) // Strings always have a JSON form.
		channel.Annotations[v1.AnnotationEmptyLayers] = string(list)
	}
	return channel
}

func (o *observed) desiredExport(e environments.Environment, entry *v1.Environment) *v1.ConfigExport {
	chosen := ptr.Deref(entry.Export, v1.EnvironmentExport{})
	spec := v1.ConfigExportSpec{
		Cluster:        o.set.Spec.Cluster,
		Source:         v1.ExportSource{Namespace: o.set.Spec.Namespace, Channel: e.Channel, SourceFiles: chosen.SourceFiles},
		Restart:        entry.Restart,
		ExportSettings: chosen.ExportSettings,
	}
	// Without keys, Files would let an environment's properties, TOML or dotenv file replace the base's whole. With
	// keys, both formats give the same content, and Files agrees with a hand-written export that the entry takes over.
	spec.Format = cmp.Or(chosen.Format, v1.ExportTree)
	if len(chosen.Keys) > 0 {
		spec.Format = cmp.Or(chosen.Format, v1.ExportFiles)
	}
	spec.ReconcilePolicy = cmp.Or(spec.ReconcilePolicy, v1.ReconcileManaged)
	// Neither Argo's Rollout nor an agent's fallback can try a change.
	canTry := slices.ContainsFunc(spec.Restart, func(w v1.Workload) bool { return w.Kind != "Rollout" }) && !spec.Fallback
	if spec.Rollout == nil && canTry {
		spec.Rollout = &v1.ExportRollout{TrialPods: new(int32(1))}
	}
	return &v1.ConfigExport{ObjectMeta: o.childMetadata(e.Export), Spec: spec}
}

func (o *observed) childMetadata(name string) metav1.ObjectMeta {
	owner := metav1.NewControllerRef(o.set, v1.GroupVersion.WithKind(v1.KindConfigSet))
	owner.BlockOwnerDeletion = nil // It would need a permission on the ConfigSet's finalizers.
	return metav1.ObjectMeta{
		Namespace:       o.set.Namespace,
		Name:            name,
		Labels:          configsync.InheritedLabels(o.set),
		Annotations:     map[string]string{},
		OwnerReferences: []metav1.OwnerReference{*owner},
	}
}
