package configset

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/exchange"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// readSecrets returns the values of spec.secretData, and adds the Secrets to digest.
func readSecrets(ctx context.Context, live client.Reader, set *v1.ConfigSet, digest exchange.SourceDigest) (
	map[string][]byte, configsync.ConditionReason,
) {
	values := map[string][]byte{}
	secrets := map[string]*corev1.Secret{}
	for _, key := range slices.Sorted(maps.Keys(set.Spec.SecretData)) {
		entry := set.Spec.SecretData[key]
		secret := secrets[entry.Name] // Read each Secret once, so a user and its password are of one version.
		if secret == nil {
			var failure configsync.ConditionReason
			secret, failure = readSecret(ctx, live, client.ObjectKey{Namespace: set.Namespace, Name: entry.Name})
			if failure.Reason != "" {
				return nil, failure
			}
			secrets[entry.Name] = secret
			digest.AddSecret(string(secret.UID), secret.ResourceVersion)
		}
		value, ok := secret.Data[entry.Key]
		if !ok {
			return nil, configsync.Reasonf(v1.ReasonSecretMissing,
				"Secret %s has no entry %q, so no key changes. Add it, or correct spec.secretData.",
				entry.Name, entry.Key)
		}
		values[key] = value
	}
	return values, configsync.ConditionReason{}
}

// readSecret reads a Secret, and treats it as missing if it lacks v1.LabelImport. Otherwise a ConfigSet could
// copy an admin token, or learn which Secrets exist.
func readSecret(
	ctx context.Context, live client.Reader, key client.ObjectKey,
) (*corev1.Secret, configsync.ConditionReason) {
	secret := new(corev1.Secret)
	switch err := client.IgnoreNotFound(live.Get(ctx, key, secret)); {
	case err != nil:
		return nil, configsync.Reasonf(v1.ReasonSecretMissing, "The operator can't read Secret %s, so no key changes: %v",
			key.Name, err)
	case secret.Labels[v1.LabelImport] != "true":
		return nil, configsync.Reasonf(v1.ReasonSecretMissing,
			"Secret %s doesn't exist or lacks its label, so no key changes. "+
				"Create it, and run: kubectl -n %s label --overwrite secret %[1]s %[3]s=true",
			key.Name, key.Namespace, v1.LabelImport)
	case secret.Labels[v1.LabelExport] != "":
		return nil, configsync.Reasonf(v1.ReasonDataInvalid,
			"A ConfigExport writes Secret %s, which could feed the keys back in a loop. "+
				"Name another Secret in spec.secretData.", key.Name)
	}
	return secret, configsync.ConditionReason{}
}

// checkSensitive sets o.dataFailure unless the store treats each key of spec.secretData as sensitive.
func (o *observed) checkSensitive(ctx context.Context, s *configsync.Store) error {
	if o.set.DeletionTimestamp != nil || o.dataFailure.Reason != "" {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(o.set.Spec.SecretData)) {
		key := o.set.Spec.Prefix + name
		isSensitive, err := isSensitiveKey(ctx, s, key)
		if err != nil {
			return err
		}
		if !isSensitive {
			o.dataFailure = configsync.Reasonf(v1.ReasonKeyNotSensitive,
				"Key %q is under no sensitive prefix, so no key changes. %s", key, markSensitiveAdvice(s, key))
			return nil
		}
	}
	return nil
}

// isSensitiveKey reports whether the store treats a key as sensitive. The store names the sensitive prefixes in a
// response header, even for a missing key. If that header would grow long, as it may for a listing, it marks all
// keys as sensitive instead. So each key is read separately.
func isSensitiveKey(ctx context.Context, s *configsync.Store, key string) (bool, error) {
	var sensitive store.Sensitive
	_, err := s.Get(store.WithSensitive(ctx, &sensitive), s.Namespace, key, store.ReadOptions{})
	if err != nil && !errors.Is(err, store.CodeNotFound) {
		return false, err
	}
	return sensitive.Covers(s.Namespace, key), nil
}

func markSensitiveAdvice(s *configsync.Store, key string) string {
	return fmt.Sprintf("An admin can mark it with: conclave access sensitive add %s -- '%s'",
		s.Namespace, strings.ReplaceAll(key, "'", `'\''`))
}

// explainTxnError converts an error of the transaction into a Ready reason. It hides a schema's message about a
// Secret's key or a sensitive imported key, which may quote the value.
func (o *observed) explainTxnError(err error) configsync.ConditionReason {
	failure := configsync.Explain(err)
	if failure.Reason != v1.ReasonSchemaViolation {
		return failure
	}
	namesKey := func(key string) bool {
		return strings.Contains(failure.Message, strconv.Quote(key)) || strings.Contains(failure.Message, key)
	}
	for _, key := range importedKeys(o.set, o.set.Spec.Imports...) {
		if namesKey(key) && o.sensitive.Covers(storeNamespace(o.set), key) {
			return configsync.Reasonf(v1.ReasonSchemaViolation, "The sensitive value of the imported key %q fails its schema.", key)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.set.Spec.SecretData)) {
		key := o.set.Spec.Prefix + name
		if namesKey(key) {
			return configsync.Reasonf(v1.ReasonSchemaViolation,
				"The value of key %q, from Secret %s, fails its schema. Correct the Secret.",
				key, o.set.Spec.SecretData[name].Name)
		}
	}
	return failure
}
