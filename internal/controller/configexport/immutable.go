package configexport

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// isImmutable reports whether the export's ConfigMap or Secret has immutable: true.
func (o *observed) isImmutable() bool {
	switch object := o.object.(type) {
	case *corev1.ConfigMap:
		return ptr.Deref(object.Immutable, false)
	case *corev1.Secret:
		return ptr.Deref(object.Immutable, false)
	}
	return false
}

// immutableProblem returns the condition Ready for an immutable object, or the zero value.
func (o *observed) immutableProblem() configsync.ConditionReason {
	if !o.isImmutable() {
		return configsync.ConditionReason{}
	}
	kind := o.target().kind
	return configsync.Reasonf(o.target().refusedReason,
		"%s %s is immutable, so no change can reach it. Delete it, and the export creates a mutable one: %s",
		kind, o.objectName(), o.deleteCommand(kind))
}
