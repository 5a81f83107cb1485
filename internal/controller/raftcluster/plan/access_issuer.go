package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides the content of the identity Secret, which holds the public keys with which members verify
// ServiceAccount tokens. For example, when the token issuer replaces key A with B, the operator adds B to the
// Secret at once, and removes the withdrawn key A after a grace period.

const (
	// The operator reads the key set every keySetInterval. It reads sooner on demand, but never
	// within keySetIntervalMin.
	keySetInterval = time.Minute
	// keySetIntervalMin is also the age up to which a key set counts as fresh.
	keySetIntervalMin = 10 * time.Second

	// defaultTokenLifetimeSeconds, 25 hours, applies without spec.access.tokenLifetimeMaxSeconds.
	defaultTokenLifetimeSeconds = 90000
)

// Issuer holds the observed state of ServiceAccount tokens.
type Issuer struct {
	KeySetRead
	// Secret is the cluster's own identity Secret, or nil.
	Secret *corev1.Secret
	// WriteError says why this reconcile could not update the Secret.
	WriteError string
	// ProviderCA is the CA bundle in spec.access.oidc.caConfigMap, unless CAProblem says why there is none.
	ProviderCA, CAProblem string
}

// KeySetRead holds the signing keys that the issuer published at the last successful read, and the time and
// error of the last attempt.
type KeySetRead struct {
	KeySet
	Tried     time.Time
	ReadError string
	// APIAudiences are the audiences of the operator's own token, which the API server accepts.
	APIAudiences []string
}

// IdentityUpdate returns the next change that brings the wanted keys to the members. There are two stages:
//
//   - If the identity Secret needs a write, it returns only that Secret.
//   - Otherwise it returns the pods whose member hasn't loaded the Secret's content. The caller puts secretHash
//     in their AnnotationIdentity, because a kubelet refreshes a changed pod's volumes at once.
//
// It returns nothing while the cluster is paused or its spec is invalid.
func IdentityUpdate(o *Observed, plan Plan) (secret *corev1.Secret, stalePods []string, secretHash string) {
	ring := wantedKeyring(o)
	provider, _ := wantedProvider(o, ring)
	// With no keys, and no OIDC provider in the spec or the Secret, there is nothing to write or remove.
	empty := len(ring.keys) == 0 && provider == nil && ring.provider == nil
	if empty || !mayWriteIdentitySecret(o) {
		return nil, nil, ""
	}

	wanted := wantedIdentitySecret(o, ring, provider)
	if live := o.Issuer.Secret; live == nil || o.needsApply(wanted, live) {
		return wanted, nil, ""
	}

	secretHash = AppliedHash(wanted)
	for _, member := range runningMembers(o, plan) {
		pod := o.Pods[member.Name]
		if pod == nil || member.Access == nil {
			continue
		}
		loaded := ring.isLoadedBy(member.Access) && !lacksProvider(member, provider)
		annotated := pod.Annotations[v1.AnnotationIdentity] == secretHash
		if !loaded && !annotated {
			stalePods = append(stalePods, pod.Name)
		}
	}
	return nil, stalePods, secretHash
}

// mayWriteIdentitySecret reports whether the cluster needs the identity Secret, and the operator may write it now.
func mayWriteIdentitySecret(o *Observed) bool {
	if !o.UsesIdentity() || o.isPaused() {
		return false
	}
	exists := o.Owned[OwnedKey(&corev1.Secret{}, resources.IdentitySecretName(o.Cluster.Name))] != nil
	ours := o.Issuer.Secret != nil
	if exists && !ours {
		return false // Never overwrite another owner's Secret.
	}
	return len(o.Cluster.Validate()) == 0
}

// wantedIdentitySecret builds the identity Secret. provider is the OIDC provider at which people sign in, or nil.
func wantedIdentitySecret(o *Observed, ring keyring, provider *admin.OIDC) *corev1.Secret {
	file := admin.IdentityFile{
		Audience:                audience(o),
		Issuers:                 ring.issuers,
		TokenLifetimeMaxSeconds: tokenLifetimeSeconds(o),
		PlaintextTokens:         string(ptr.Deref(accessSpec(o).PlaintextTokens, "")),
		OIDC:                    provider,
	}
	// Ignore an unsafe spec.access.audience, so that new keys still arrive. IdentityReady reports the problem.
	if isAudienceUnsafe(o, ring) {
		file.Audience = defaultAudience(o)
	}
	for _, id := range sortedNames(ring.keys) {
		file.Keys = append(file.Keys, ring.keys[id])
	}
	// Members read file. The marshaled ring is the operator's own record of when keys were withdrawn.
	secret := resources.IdentitySecret(resources.Input{Cluster: o.Cluster}, mustMarshal(file), mustMarshal(ring))
	setAppliedHash(secret)
	return secret
}

// UsesIdentity reports whether members verify ServiceAccount tokens. Every cluster starts with that, and an
// annotation records it. A running cluster without the annotation starts only when spec.access is set, because that
// restarts its pods.
func (o *Observed) UsesIdentity() bool {
	isNew := o.ConfigMap() == nil && o.StatefulSet() == nil
	return isNew || o.Cluster.Spec.Access != nil || recordedAnnotation(o, v1.AnnotationIdentity) != ""
}

// KeySetDue reports whether to read the key set again. A read is due early if a member has seen a token with an
// unknown key, if the last read failed, or if an admin has asked to drop the withdrawn keys.
func KeySetDue(o *Observed, last KeySetRead) bool {
	age := o.Now.Sub(last.Tried)
	if age < keySetIntervalMin {
		return false
	}
	for _, report := range o.Reports {
		if status := report.Status; status != nil && status.Access != nil && status.Access.UnknownKeyTime.After(last.Tried) {
			return true
		}
	}
	if age >= keySetInterval || last.ReadError != "" {
		return true
	}
	dropTime := pendingKeyDropTime(o, readKeyring(o.Issuer.Secret))
	return !dropTime.IsZero()
}

// pendingKeyDropTime returns spec.access.withdrawnKeysDroppedTime, by which an admin ends the grace period of
// withdrawn keys early. It returns the zero time if the field is unset, is in the future, or was already
// applied (ring.Dropped).
func pendingKeyDropTime(o *Observed, ring keyring) time.Time {
	requested := accessSpec(o).WithdrawnKeysDroppedTime
	if requested == nil || requested.After(o.Now) {
		return time.Time{}
	}
	if ring.Dropped.Equal(requested.Time) {
		return time.Time{} // This request was already applied.
	}
	return requested.UTC()
}

func tokenLifetimeSeconds(o *Observed) int64 {
	return ptr.Deref(accessSpec(o).TokenLifetimeMaxSeconds, defaultTokenLifetimeSeconds)
}

// audience returns the audience that the spec requires of clients' tokens.
func audience(o *Observed) string {
	return cmp.Or(accessSpec(o).Audience, defaultAudience(o))
}

func defaultAudience(o *Observed) string { return o.Cluster.Name + "." + o.Cluster.Namespace + ".svc" }

// wantedKeyring returns the issuers and keys that members should trust: those that the issuer publishes now, and
// those in the Secret whose grace period still runs. Until a read of the issuer succeeds, the Secret's keys stay
// as they are.
func wantedKeyring(o *Observed) keyring {
	stored := readKeyring(o.Issuer.Secret)
	published := o.Issuer.KeySet
	if len(published.Keys) == 0 {
		return stored
	}
	keyGrace := withdrawnKeyGrace
	if dropTime := pendingKeyDropTime(o, stored); !dropTime.IsZero() {
		// Drop the withdrawn keys only on a fresh key set that was read after the request. An older set may still
		// list the key that the admin wants gone.
		readAfterRequest := !published.At.Before(dropTime)
		fresh := o.Now.Sub(published.At) < keySetIntervalMin
		if readAfterRequest && fresh {
			keyGrace = 0
			stored.Dropped = dropTime
		}
	}
	// A former issuer stays trusted until all its tokens have expired.
	issuerGrace := time.Duration(tokenLifetimeSeconds(o)) * time.Second
	return stored.withKeySet(published, keyGrace, issuerGrace)
}

// isAudienceUnsafe reports whether members would accept tokens that are meant for the API server.
// The API server's audience is its issuer's name by default, but not on every platform, so this
// checks both.
func isAudienceUnsafe(o *Observed, ring keyring) bool {
	return slices.Contains(o.Issuer.APIAudiences, audience(o)) ||
		slices.ContainsFunc(ring.issuers, func(issuer admin.Issuer) bool { return issuer.Name == audience(o) })
}

func mustMarshal(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("plan: %T can't be written as JSON: %v", value, err))
	}
	return text
}

// identityReady derives [v1.ConditionIdentityReady].
func identityReady(o *Observed, plan Plan) metav1.Condition {
	why := explainIdentity(o, plan)
	ready := trueIfReason(v1.ConditionIdentityReady, why, v1.ReasonKeysCurrent)
	switch {
	case why.Reason == v1.ReasonIdentityUnknown:
		ready.Status = metav1.ConditionUnknown
	case why.Reason == v1.ReasonKeysPending && o.isPaused():
		return whilePaused(ready, why.Reason)
	}
	return ready
}

// explainIdentity returns the reason and message of IdentityReady.
func explainIdentity(o *Observed, plan Plan) explanation {
	ring := wantedKeyring(o)
	members := runningMembers(o, plan)
	secret := resources.IdentitySecretName(o.Cluster.Name)
	switch {
	case o.Issuer.ReadError != "":
		return explainf(v1.ReasonKeysUnavailable, "the operator can't read the signing keys, so members keep those they have: %s",
			o.Issuer.ReadError)
	case o.Issuer.WriteError != "":
		return explainf(v1.ReasonKeysUnavailable, "the operator can't write Secret %s: %s", secret, o.Issuer.WriteError)
	case isAudienceUnsafe(o, ring):
		return explainf(v1.ReasonAudienceUnsafe, "spec.access.audience is the API server's audience, so members use %s. Change or remove the field",
			defaultAudience(o))
	case len(members) == 0:
		return explainf(v1.ReasonIdentityUnknown, "no running member reports its signing keys")
	}
	for _, member := range members {
		switch {
		case member.Access == nil:
			return explainf(v1.ReasonIdentityUnknown, "%s doesn't report its signing keys", member.Name)
		case member.Access.IdentityError != "":
			return explainf(v1.ReasonKeysPending, "%s can't use Secret %s: %s", member.Name, secret, member.Access.IdentityError)
		case !ring.isLoadedBy(member.Access):
			return explainf(v1.ReasonKeysPending, "%s hasn't loaded the current signing keys from Secret %s",
				member.Name, secret)
		}
	}
	current := explainf(v1.ReasonKeysCurrent, "members accept tokens of issuer %s for audience %s; signing keys: %d",
		o.Issuer.Issuer, audience(o), len(ring.keys))
	if spec := accessSpec(o).OIDC; spec != nil {
		current.Message += "; people sign in at " + spec.Issuer
	}
	return cmp.Or(signInProblem(o, ring, members), current)
}
