package plan

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

const (
	// withdrawnKeyGrace is how long members still trust a key that has left the key set. API servers
	// that restart one by one list different keys for a while.
	withdrawnKeyGrace = 10 * time.Minute
	// The limits of a node's identity file.
	keysMax    = 64
	issuersMax = 16
)

// KeySet is the API server's token issuer and signing keys, by key ID, at one time.
type KeySet struct {
	Issuer string
	Keys   map[string]json.RawMessage
	At     time.Time
}

// NewKeySet checks a published key set.
func NewKeySet(issuer string, keys []json.RawMessage, at time.Time) (KeySet, error) {
	set := KeySet{Issuer: issuer, Keys: keysByID(keys), At: at}
	if issuer == "" || len(set.Keys) == 0 || len(set.Keys) > keysMax {
		return KeySet{}, fmt.Errorf("found issuer %q and %d signing keys; want an issuer and 1 to %d keys",
			issuer, len(set.Keys), keysMax)
	}
	return set, nil
}

// keysByID indexes JSON Web Keys by their ID. It skips keys that are malformed, have no ID or aren't for
// signing.
func keysByID(keys []json.RawMessage) map[string]json.RawMessage {
	byID := map[string]json.RawMessage{}
	for _, raw := range keys {
		var key struct{ Kid, Use string }
		if err := json.Unmarshal(raw, &key); err != nil {
			continue
		}
		forSigning := key.Use == "sig" || key.Use == ""
		if key.Kid != "" && forSigning {
			byID[key.Kid] = raw
		}
	}
	return byID
}

// keyring holds the issuers and signing keys that a cluster trusts. It lives in the identity Secret,
// so it survives an operator restart. The exported fields are stored under
// resources.IdentityStateKey.
type keyring struct {
	issuers []admin.Issuer
	keys    map[string]json.RawMessage
	// provider is the OIDC provider in the Secret, or nil.
	provider *admin.OIDC
	// Withdrawn is when each key was first missing from the key set.
	Withdrawn map[string]time.Time `json:"withdrawn,omitempty"`
	// Dropped is the last spec.access.withdrawnKeysDroppedTime that was applied.
	Dropped time.Time `json:"dropped,omitzero"`
}

// readKeyring parses the identity Secret. A missing or corrupt Secret counts as empty, and the next key set
// repairs it.
func readKeyring(secret *corev1.Secret) keyring {
	var ring keyring
	var file admin.IdentityFile
	if secret == nil || json.Unmarshal(secret.Data[resources.IdentityFileKey], &file) != nil {
		return ring
	}
	if json.Unmarshal(secret.Data[resources.IdentityStateKey], &ring) != nil {
		ring = keyring{}
	}
	ring.issuers = file.Issuers
	ring.keys = keysByID(file.Keys)
	ring.provider = file.OIDC
	// A stored Secret may not say which key belongs to which issuer. Every key then counts for every issuer.
	if !slices.ContainsFunc(ring.issuers, func(issuer admin.Issuer) bool { return len(issuer.KeyIDs) > 0 }) {
		for i := range ring.issuers {
			ring.issuers[i].KeyIDs = sortedNames(ring.keys)
		}
	}
	return ring
}

// withKeySet returns the keyring updated with a new key set. A key that has left the set stays for keyGrace, and
// a former issuer for issuerGrace. It takes the time from the set, so nothing expires while reads of the key set
// fail.
func (r keyring) withKeySet(set KeySet, keyGrace, issuerGrace time.Duration) keyring {
	at := set.At.UTC().Truncate(time.Second)
	next := keyring{
		issuers: []admin.Issuer{{Name: set.Issuer}}, keys: map[string]json.RawMessage{},
		Withdrawn: map[string]time.Time{}, Dropped: r.Dropped, provider: r.provider,
	}
	for _, issuer := range r.issuers {
		// Until is zero only for the issuer that was current so far. If it has been replaced, its grace period
		// starts now.
		if issuer.Until.IsZero() {
			issuer.Until = at.Add(issuerGrace)
		}
		if issuer.Name != set.Issuer && issuer.Until.After(at) && len(next.issuers) < issuersMax {
			next.issuers = append(next.issuers, issuer)
		}
	}
	maps.Copy(next.keys, set.Keys)
	// Carry over each old key that the set no longer lists, until keyGrace after it was first missing.
	for _, id := range sortedNames(r.keys) {
		since, known := r.Withdrawn[id]
		if !known || since.After(at) {
			since = at
		}
		if set.Keys[id] == nil && at.Sub(since) < keyGrace && len(next.keys) < keysMax {
			next.keys[id] = r.keys[id]
			next.Withdrawn[id] = since
		}
	}
	next.assignKeysToIssuers(r.issuers, set)
	return next
}

// assignKeysToIssuers assigns each issuer the remaining keys that were published under its name. A new key thus
// can't sign for a former issuer, nor a former issuer's key for a new one.
func (r keyring) assignKeysToIssuers(before []admin.Issuer, set KeySet) {
	for i, issuer := range r.issuers {
		oldIndex := slices.IndexFunc(before, func(old admin.Issuer) bool { return old.Name == issuer.Name })
		r.issuers[i].KeyIDs = slices.DeleteFunc(sortedNames(r.keys), func(id string) bool {
			publishedNow := issuer.Name == set.Issuer && set.Keys[id] != nil
			publishedBefore := oldIndex >= 0 && slices.Contains(before[oldIndex].KeyIDs, id)
			return !publishedNow && !publishedBefore
		})
	}
}

// isLoadedBy reports whether a member uses exactly these keys.
func (r keyring) isLoadedBy(member *admin.Access) bool {
	return slices.Equal(member.KeyIDs, sortedNames(r.keys))
}
