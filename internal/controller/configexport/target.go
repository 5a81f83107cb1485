package configexport

import (
	"cmp"
	"context"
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
	kind, other v1.ExportTarget
	// taken and refused are reasons of Ready.
	taken, refused string
	empty          func() client.Object
}

var targets = map[v1.ExportTarget]target{
	v1.TargetConfigMap: {v1.TargetConfigMap, v1.TargetSecret, v1.ReasonConfigMapTaken, v1.ReasonConfigMapRefused, func() client.Object { return new(corev1.ConfigMap) }},
	v1.TargetSecret:    {v1.TargetSecret, v1.TargetConfigMap, v1.ReasonSecretTaken, v1.ReasonSecretRefused, func() client.Object { return new(corev1.Secret) }},
}

func (o *observed) target() target { return targets[cmp.Or(o.export.Spec.Target, v1.TargetConfigMap)] }

func (o *observed) toSecret() bool { return o.export.Spec.Target == v1.TargetSecret }

// owns accepts nil.
func (o *observed) owns(object client.Object) bool {
	return object != nil && metav1.IsControlledBy(object, o.export)
}

// readTargets reads the export's object, and the one of the other kind if the export may own it.
func (o *observed) readTargets(ctx context.Context, live client.Reader) (err error) {
	if _, known := targets[o.target().kind]; !known {
		return fmt.Errorf("this operator doesn't know target %s; upgrade it", o.export.Spec.Target)
	}
	read := func(kind v1.ExportTarget) (client.Object, error) {
		object := targets[kind].empty()
		if err := live.Get(ctx, client.ObjectKeyFromObject(o.export), object); err != nil {
			return nil, client.IgnoreNotFound(err)
		}
		return object, nil
	}
	if o.object, err = read(o.target().kind); err != nil || !o.toSecret() && o.export.Status.SecretName == "" {
		return err
	}
	other, err := read(o.target().other)
	o.oldTargetRemains = o.owns(other)
	return err
}

// keyIDLength is the number of characters at the start of a keyed digest that identify its key.
const keyIDLength = 8

// digest returns the public digest of content. That of a Secret is keyed. After a change
// of the key, the Secret's content keeps its digest, so that no workload restarts.
func (o *observed) digest(f files) string {
	plain := f.digest()
	if !o.toSecret() {
		return plain
	}
	keyed := func(text string) string {
		mac := hmac.New(sha256.New, o.digestKey)
		mac.Write([]byte(text))
		return hex.EncodeToString(mac.Sum(nil))
	}
	keyID, known := keyed("key ID")[:keyIDLength], ""
	if o.object != nil {
		known = o.object.GetAnnotations()[v1.AnnotationDigest]
	}
	switch {
	case o.digestKey == nil: // Only a paused export goes on without the key.
		return o.export.Status.Digest
	case isDigest(known) && !strings.HasPrefix(known, keyID) && filesOf(o.object).digest() == plain:
		return known
	}
	return keyID + keyed(plain)[keyIDLength:]
}

func isDigest(text string) bool {
	sum, err := hex.DecodeString(text)
	return err == nil && len(sum) == sha256.Size
}

// isCurrent reports whether the object has the content and the operator's metadata.
func (o *observed) isCurrent(digest string) bool {
	return o.object != nil && filesOf(o.object).digest() == o.content.files.digest() && o.object.GetLabels()[v1.LabelExport] == o.export.Name &&
		(!o.toSecret() || o.object.GetAnnotations()[v1.AnnotationDigest] == digest)
}

// desired keeps the metadata that others have added.
func (o *observed) desired(digest string) client.Object {
	object := o.target().empty()
	if o.object != nil {
		object, _ = o.object.DeepCopyObject().(client.Object)
	} else {
		object.SetName(o.export.Name)
		object.SetNamespace(o.export.Namespace)
		object.SetOwnerReferences(ownedBy(o.export, v1.GroupVersion.WithKind(v1.KindConfigExport)))
	}
	object.SetLabels(labels.Merge(object.GetLabels(), labels.Set{v1.LabelExport: o.export.Name}))
	if secret, ok := object.(*corev1.Secret); ok {
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, v1.AnnotationDigest, digest)
	}
	o.content.files.fill(object, false)
	return object
}

func ownedBy(owner client.Object, kind schema.GroupVersionKind) []metav1.OwnerReference {
	reference := metav1.NewControllerRef(owner, kind)
	reference.BlockOwnerDeletion = nil // It would need a right to the owner's finalizers.
	return []metav1.OwnerReference{*reference}
}

func writeTarget(ctx context.Context, c client.Client, current, desired client.Object) error {
	switch {
	case desired == nil:
		return nil
	case current == nil:
		return c.Create(ctx, desired)
	}
	return c.Patch(ctx, desired, configsync.Locked(current))
}

// deleteCommand deletes the export's object of a kind.
func (o *observed) deleteCommand(kind v1.ExportTarget) string {
	return fmt.Sprintf("kubectl -n %s delete %s %s", o.export.Namespace, strings.ToLower(string(kind)), o.export.Name)
}

// sensitiveKeys explains why no ConfigMap may get the content.
func (o *observed) sensitiveKeys() configsync.Why {
	old := ""
	if o.owns(o.object) {
		old = " The ConfigMap keeps its old values, so then delete it: " + o.deleteCommand(v1.TargetConfigMap)
	}
	return configsync.Because(v1.ReasonSensitiveKeys, "The source overlaps the sensitive prefixes %s, which no ConfigMap may hold. "+
		"Set spec.target to Secret, or narrow spec.source.%s", configsync.NameSome(o.sensitive), old)
}
