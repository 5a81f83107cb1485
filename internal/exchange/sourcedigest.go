package exchange

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
)

// SourceDigest is a hash of a ConfigSet's ConfigMaps and Secrets. The operator writes it to the status, and
// "conclave wait" computes it too, to distinguish a current status from a stale one.
type SourceDigest struct{ hash hash.Hash }

// NewSourceDigest returns the digest of no sources.
func NewSourceDigest() SourceDigest { return SourceDigest{sha256.New()} }

// AddConfigMap adds a ConfigMap's content. Call it in the order of spec.dataFrom, before AddSecret.
func (d SourceDigest) AddConfigMap(data ConfigData) {
	for _, item := range data.Items() {
		fmt.Fprintf(d.hash, "%q %d %s", item.Key, len(item.Value), item.Value)
	}
}

// AddSecret adds a Secret's UID and version instead of its values, because a hash of the values would let a
// reader confirm a guessed password. Call it once for each Secret, in the order of the sorted keys of
// spec.secretData.
func (d SourceDigest) AddSecret(uid, resourceVersion string) {
	fmt.Fprintf(d.hash, "%s %s\n", uid, resourceVersion)
}

func (d SourceDigest) String() string { return hex.EncodeToString(d.hash.Sum(nil)) }
