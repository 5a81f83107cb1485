package configexport

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// target describes a kind of object that holds an export's content.
type target struct {
	// kind is ConfigMap or Secret, and other is the opposite.
	kind, other v1.ExportTarget
	// takenReason is Ready's reason if the object has another owner, and refusedReason if its write fails.
	takenReason, refusedReason string
	newObject                  func() client.Object
}

var targets = map[v1.ExportTarget]target{
	v1.TargetConfigMap: {
		kind:          v1.TargetConfigMap,
		other:         v1.TargetSecret,
		takenReason:   v1.ReasonConfigMapTaken,
		refusedReason: v1.ReasonConfigMapRefused,
		newObject:     func() client.Object { return new(corev1.ConfigMap) },
	},
	v1.TargetSecret: {
		kind:          v1.TargetSecret,
		other:         v1.TargetConfigMap,
		takenReason:   v1.ReasonSecretTaken,
		refusedReason: v1.ReasonSecretRefused,
		newObject:     func() client.Object { return new(corev1.Secret) },
	},
}

func (o *observed) target() target { return targets[cmp.Or(o.export.Spec.Target, v1.TargetConfigMap)] }

func (o *observed) targetIsSecret() bool { return o.export.Spec.Target == v1.TargetSecret }

// wouldExposeSecrets reports whether the source has sensitive keys, and the object is a ConfigMap.
func (o *observed) wouldExposeSecrets() bool { return len(o.sensitive) > 0 && !o.targetIsSecret() }

// keyIDLength is the number of characters at the start of a keyed digest that identify its key.
const keyIDLength = 8

// digest returns the digest of content, for statuses and labels. For a Secret it is an HMAC, so that it can't
// confirm a guessed value. After a change of the HMAC key, unchanged content keeps its digest, so that no
// workload restarts.
func (o *observed) digest(f files) string {
	plain := f.digest()
	if !o.targetIsSecret() {
		return plain
	}
	if o.digestKey == nil { // Only a paused export continues without the key.
		return o.export.Status.Digest
	}
	// A keyed digest starts with an ID of its HMAC key, which shows whether a recorded digest used the same key.
	keyID := hexHMAC(o.digestKey, "key ID")[:keyIDLength]
	if o.object != nil {
		recorded := o.object.GetAnnotations()[v1.AnnotationDigest]
		usedEarlierKey := isDigest(recorded) && !strings.HasPrefix(recorded, keyID)
		if usedEarlierKey && filesOf(o.object).digest() == plain {
			return recorded
		}
	}
	return keyID + hexHMAC(o.digestKey, plain)[keyIDLength:]
}

// digestOf returns the digest of a ConfigMap or Secret, or "" for nil.
func (o *observed) digestOf(object client.Object) string {
	if object == nil {
		return ""
	}
	return o.digest(filesOf(object))
}

// lacksDigestKey reports whether digests can't be computed, because a Secret's HMAC key wasn't read.
func (o *observed) lacksDigestKey() bool { return o.targetIsSecret() && o.digestKey == nil }

func hexHMAC(key []byte, text string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

func isDigest(text string) bool {
	sum, err := hex.DecodeString(text)
	return err == nil && len(sum) == sha256.Size
}

// isCurrent reports whether the object has the content and the operator's metadata.
func (o *observed) isCurrent(f files, digest string) bool {
	if o.object == nil || o.objectDiffers(f) {
		return false
	}
	if o.object.GetLabels()[v1.LabelExport] != o.export.Name {
		return false
	}
	return o.object.GetAnnotations()[v1.AnnotationDigest] == digest
}

// objectDiffers reports whether the object exists, and has other files.
func (o *observed) objectDiffers(f files) bool {
	return o.object != nil && filesOf(o.object).digest() != f.digest()
}

// objectHasStableContent reports whether the object exists, and has exactly the files of o.stable.
func (o *observed) objectHasStableContent() bool {
	return o.object != nil && !o.objectDiffers(o.stable.content.files)
}

// desiredObject returns the export's ConfigMap or Secret with the given content. It keeps metadata that others
// have added.
func (o *observed) desiredObject(f files, digest string) client.Object {
	object := o.target().newObject()
	if o.object != nil {
		object = cloneObject(o.object)
	} else {
		object.SetName(o.objectName())
		object.SetNamespace(o.export.Namespace)
		o.takeControl(object)
		object = o.withOwners(object)
	}
	object.SetLabels(o.objectLabels(object.GetLabels()))
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{v1.AnnotationDigest: digest}))
	if o.hasCopyPerTemplate() {
		o.annotateTemplateCopy(object, f, digest)
	}
	// A fallback has the time of its read, so filling it again would change the data for the sake of metadata.
	if o.object == nil || o.objectDiffers(f) {
		f.fill(object, false /* immutable */)
	}
	return object
}

// ownedBy returns owner references that make owner an object's controller.
func ownedBy(owner client.Object, kind schema.GroupVersionKind) []metav1.OwnerReference {
	reference := metav1.NewControllerRef(owner, kind)
	reference.BlockOwnerDeletion = nil // It would need a permission on the owner's finalizers.
	return []metav1.OwnerReference{*reference}
}

// deleteCommand returns the kubectl command that deletes the export's object of a kind.
func (o *observed) deleteCommand(kind v1.ExportTarget) string {
	return fmt.Sprintf("kubectl -n %s delete %s %s", o.export.Namespace, strings.ToLower(string(kind)), o.objectName())
}

// sensitiveKeysProblem explains why no ConfigMap may get the content.
func (o *observed) sensitiveKeysProblem() configsync.ConditionReason {
	deleteAdvice := ""
	if o.hasWritten(o.object) {
		deleteAdvice = " The ConfigMap keeps its old values, so then delete it: " + o.deleteCommand(v1.TargetConfigMap)
	}
	return configsync.Reasonf(v1.ReasonSensitiveKeys, "The source overlaps the sensitive prefixes %s, which no ConfigMap may hold. "+
		"Set spec.target to Secret, or narrow spec.source.%s", configsync.QuoteSome(o.sensitive), deleteAdvice)
}

// oldTargetProblem returns the Ready condition if the export still owns an object of the other kind, or the zero
// value.
func (o *observed) oldTargetProblem() configsync.ConditionReason {
	if !o.oldTargetRemains {
		return configsync.ConditionReason{}
	}
	kind := o.target().kind
	other := o.target().other
	return configsync.Reasonf(v1.ReasonOldTargetRemains, "The %s is current, but %s %s keeps old values. Move its pods to the %[1]s, then run: %[4]s",
		kind, other, o.export.Name, o.deleteCommand(other))
}

// ownsSecret reports whether the export has a Secret, as its object or as its old one.
func (o *observed) ownsSecret() bool {
	if o.targetIsSecret() {
		return o.hasWritten(o.object)
	}
	return o.oldTargetRemains
}
