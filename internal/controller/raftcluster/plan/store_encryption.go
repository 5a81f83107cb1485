package plan

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides when pods get the keys that encrypt their volumes, and reports the progress. The user's
// Secret lists the keys. The first encrypts new files, and the others are needed until no file uses them.
// Members name keys by fingerprint.

// KeySecret is the content of the Secret that spec.encryption names.
type KeySecret struct {
	// Fingerprints identifies the Secret's keys, in order. If there are none, Problem says why.
	Fingerprints []string
	Problem      string
}

// encryptionStarted reports whether any pod may have had an encryption key. Its volume may then be encrypted, so
// the keys must never be withheld again. The last EncryptionCurrent condition, a member's report or the pod
// template can show that.
//
// A cluster without recorded members counts as started, and so gets its keys at once: it must never write
// plaintext, and it may start on volumes that are already encrypted.
func encryptionStarted(o *Observed) bool {
	last := meta.FindStatusCondition(o.Cluster.Status.Conditions, v1.ConditionEncryptionCurrent)
	if len(o.Cluster.Status.Members) == 0 || (last != nil && last.Reason != v1.ReasonEncryptionNotStarted) {
		return true
	}
	for _, report := range o.Reports {
		if report.Status != nil && report.Status.Encryption != nil {
			return true
		}
	}
	return o.StatefulSet() != nil && resources.HasEncryptionKeys(o.StatefulSet())
}

// encryptionBlocker returns why encryption can't start, or "". The start can't be
// undone, so every member must run the wanted image and respond.
func encryptionBlocker(o *Observed, plan Plan, defaultImage string) string {
	if o.Cluster.Spec.Encryption == nil || encryptionStarted(o) {
		return ""
	}
	image := resources.Input{Cluster: o.Cluster, DefaultImage: defaultImage}.Image()
	switch {
	case o.isPaused():
		return "spec.reconcilePolicy is Paused. Set it to Managed"
	case !plan.update.done || !matchesImage(nodeImage(&o.StatefulSet().Spec.Template.Spec), image):
		return "not every pod matches the spec yet. Wait for MembersUpdated"
	}
	for ordinal := range plan.identity.podCount {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if o.Reports[name].Status == nil {
			return name + " doesn't answer. Repair it"
		}
	}
	if len(o.KeySecret.Fingerprints) == 0 {
		return fmt.Sprintf("Secret %s is unusable (%s). Correct it",
			o.Cluster.Spec.Encryption.SecretName, o.KeySecret.Problem)
	}
	return ""
}

// checkEncryptionKeys explains why one of the named members couldn't restart with the keys in the Secret. It
// returns the zero value if no such member is known. Without names, it checks only that the Secret is usable.
func checkEncryptionKeys(o *Observed, members ...string) explanation {
	if o.Cluster.Spec.Encryption == nil || !encryptionStarted(o) {
		return explanation{}
	}
	secret := o.Cluster.Spec.Encryption.SecretName
	if len(o.KeySecret.Fingerprints) == 0 {
		return explainf(v1.ReasonKeySecretUnusable, "Secret %s is unusable: %s", secret, o.KeySecret.Problem)
	}
	for _, name := range members {
		status := o.Reports[name].Status
		if status == nil || status.Encryption == nil {
			continue
		}
		for _, key := range status.Encryption.InUse {
			// KeyNone stands for unencrypted files, and KeyUnknown for a file whose key label is corrupt.
			if key != admin.KeyNone && key != admin.KeyUnknown && !slices.Contains(o.KeySecret.Fingerprints, key) {
				return explainf(v1.ReasonEncryptionKeyMissing, "Secret %s lacks the key %s, which %s needs to start again; put that key back",
					secret, key, name)
			}
		}
	}
	return explanation{}
}

// checkAllEncryptionKeys is checkEncryptionKeys for every member that reports its status.
func checkAllEncryptionKeys(o *Observed) explanation {
	return checkEncryptionKeys(o, sortedNames(o.Reports)...)
}

// keysPresent is the part of Ready that is False while a member couldn't start again for lack of a key. The
// empty reason makes it True.
func keysPresent(o *Observed) metav1.Condition {
	return trueIfReason(v1.ConditionReady, checkAllEncryptionKeys(o), "")
}

// encryptionCurrent derives EncryptionCurrent. It is True only if every member reports that the Secret's first
// key encrypts all its files. Users rely on that to delete the other keys.
func encryptionCurrent(o *Observed, plan Plan) metav1.Condition {
	conditionFor := func(why explanation) metav1.Condition {
		return trueIfReason(v1.ConditionEncryptionCurrent, why, v1.ReasonVolumesEncrypted)
	}
	if plan.keysWithheldReason != "" {
		return conditionFor(explainf(v1.ReasonEncryptionNotStarted,
			"encryption hasn't started, because %s, or remove the field with: "+
				`kubectl -n %s patch raftcluster %s --type merge -p '{"spec":{"encryption":null}}'`,
			plan.keysWithheldReason, o.Cluster.Namespace, o.Cluster.Name))
	}
	if why := checkAllEncryptionKeys(o); why.Reason != "" {
		return conditionFor(why)
	}
	first := o.KeySecret.Fingerprints[0]
	var silent, pending, leftovers []string
	for ordinal := range int32(v1.MaxReplicas) {
		name := resources.PodName(o.Cluster.Name, ordinal)
		expected := ordinal < max(plan.identity.podCount, 1)
		if !expected && o.Pods[name] == nil {
			continue
		}
		switch status := o.Reports[name].Status; {
		case status == nil || status.Name != name:
			silent = append(silent, name)
		case status.Encryption == nil:
			pending = append(pending, name+" runs without a key until its pod is replaced")
		case status.Encryption.Error != "":
			pending = append(pending, name+" reports: "+status.Encryption.Error)
		case status.Encryption.Key != first || !slices.Equal(status.Encryption.InUse, []string{first}):
			pending = append(pending, name+" uses "+strings.Join(status.Encryption.InUse, ", "))
		// The member's live files all use the first key, but directories of old logs, the leftovers, don't.
		case !status.Encryption.Current:
			leftovers = append(leftovers, fmt.Sprintf("%s has %s", name, strings.Join(status.Encryption.Leftovers, ", ")))
		}
	}
	switch {
	case len(pending) > 0:
		return conditionFor(explainf(v1.ReasonEncryptionPending,
			"key %s doesn't encrypt all files yet, so keep every key: %s",
			first, strings.Join(pending, "; ")))
	case len(leftovers) > 0:
		return conditionFor(explainf(v1.ReasonLeftoversRemain,
			"set-aside directories are plain or have another key; save what you need, then delete them from the volumes: %s",
			strings.Join(leftovers, "; ")))
	case len(silent) > 0:
		why := explainf(v1.ReasonEncryptionUnknown, "no status from %s, so keep every key", strings.Join(silent, ", "))
		return withStatus(v1.ConditionEncryptionCurrent, why, metav1.ConditionUnknown)
	}
	why := explainf(v1.ReasonVolumesEncrypted, "key %s encrypts all files of every member; no member needs another key", first)
	if backup := o.Cluster.Spec.Backup; backup != nil && len(backup.Recipients) == 0 {
		// The condition stays True, because a key rotation waits for that.
		why.Reason = v1.ReasonBackupsUnencrypted
		why.Message += ". But the backups are plain: list a public key from age-keygen in spec.backup.recipients"
	}
	return withStatus(v1.ConditionEncryptionCurrent, why, metav1.ConditionTrue)
}
