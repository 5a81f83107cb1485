package badgerlog

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
)

// The log encrypts its own bytes. Badger's encryption is unauthenticated and misses snapshots. Encrypting values in
// the state would make Apply depend on local keys.

// ErrKeyMissing means that the directory is encrypted with a key that the options lack.
// It never wraps ErrDamaged: the data is intact, and opens with the right key.
var ErrKeyMissing = errors.New("an encryption key is missing")

const (
	// A label says how a file is sealed: the key's fingerprint, then a salt.
	fingerprintBytes = 8
	labelBytes       = fingerprintBytes + 16
	// sealOverhead is the nonce and the tag of a sealed value.
	sealOverhead = 12 + 16
	// labelFile holds a sealed segment's label: checksum, format, zero and the label.
	labelFile      = "label"
	labelFileBytes = 8 + labelBytes
)

// label is stored unencrypted with each sealed (encrypted) file. It identifies the key and holds the salt.
type label [labelBytes]byte

func (l label) fingerprint() string { return hex.EncodeToString(l[:fingerprintBytes]) }

// keyring holds the keys that decrypt. The first also encrypts. It is empty without encryption.
type keyring []diskkey.Key

// newSealer returns a sealer with the first key and a new salt, or nil without encryption.
func (k keyring) newSealer() (*sealer, error) {
	if len(k) == 0 {
		return nil, nil
	}
	var l label
	if _, err := hex.Decode(l[:], []byte(k[0].Fingerprint())); err != nil {
		return nil, err
	}
	rand.Read(l[fingerprintBytes:]) // Never returns an error: a failure ends the program.
	return k.sealer(l)
}

// sealer derives a file's sealer from the key and salt in its label. The caller has verified the label's
// checksum, so an unknown fingerprint means ErrKeyMissing.
func (k keyring) sealer(l label) (*sealer, error) {
	for _, key := range k {
		if key.Fingerprint() != l.fingerprint() {
			continue
		}
		derived, err := hkdf.Key(sha256.New, key[:], l[fingerprintBytes:], "conclave disk", len(key))
		if err != nil {
			return nil, err
		}
		block, err := aes.NewCipher(derived)
		if err != nil {
			return nil, err
		}
		aead, err := cipher.NewGCMWithRandomNonce(block)
		return &sealer{label: l, aead: aead}, err
	}
	return nil, fmt.Errorf("%w: fingerprint %s", ErrKeyMissing, l.fingerprint())
}

// sealer encrypts the values of one segment, snapshot or watermark with AES-256-GCM.
// A nil sealer leaves them plain.
type sealer struct {
	label label
	aead  cipher.AEAD
}

func (s *sealer) fingerprint() string {
	if s == nil {
		return Plain
	}
	return s.label.fingerprint()
}

func (s *sealer) overhead() int {
	if s == nil {
		return 0
	}
	return sealOverhead
}

// seal encrypts value, into buffer if buffer is large enough. aad is the additional authenticated data, such as
// the record's key. open needs the same aad, so a value can't be moved elsewhere.
func (s *sealer) seal(buffer, value, aad []byte) []byte {
	if s == nil {
		return value
	}
	return s.aead.Seal(buffer[:0], nil, value, aad)
}

// open decrypts the output of seal. The label has identified the key, so a failure means corruption.
func (s *sealer) open(buffer, stored, aad []byte) (value []byte, ok bool) {
	if s == nil {
		return stored, true
	}
	value, err := s.aead.Open(buffer[:0], nil, stored, aad)
	return value, err == nil
}

// readRecord returns the plain value of a Badger key.
func (s *sealer) readRecord(txn *badger.Txn, key []byte) ([]byte, error) {
	stored, err := readRecord(txn, key)
	if err != nil {
		return nil, err
	}
	value, ok := s.open(nil, stored, key)
	if !ok {
		return nil, corruptf("the record with the key %x fails authentication", key)
	}
	return value, nil
}

// segmentSealer returns the sealer of a segment. It labels a new segment before Badger
// creates its manifest, so a segment with a manifest and no label is plain.
func (k keyring) segmentSealer(dir string) (*sealer, error) {
	l, err := readLabel(dir)
	if err == nil {
		return k.sealer(l)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, badger.ManifestFilename)); !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	s, err := k.newSealer()
	if s == nil || err != nil {
		return nil, err
	}
	return s, replaceFile(filepath.Join(dir, labelFile), encodeLabel(s.label))
}

func encodeLabel(l label) []byte {
	v := binary.BigEndian.AppendUint16(make([]byte, 4, labelFileBytes), recordFormat)
	return putChecksum(append(append(v, 0, 0), l[:]...))
}

// readLabel reads a segment's label without opening Badger, which would change its files. The labels are also the
// only record of a key rotation, so a crash can't leave a wrong one.
func readLabel(dir string) (label, error) {
	path := filepath.Join(dir, labelFile)
	v, err := os.ReadFile(path)
	if err != nil {
		return label{}, err
	}
	if !isIntact(v, labelFileBytes) {
		return label{}, corruptf("%s has a wrong checksum", path)
	}
	if format := binary.BigEndian.Uint16(v[4:]); format != recordFormat {
		return label{}, newerFormatError("segment's label", format, recordFormat)
	}
	return label(v[8:]), nil
}

const (
	// sealedWatermarkFormat is the format of a slot whose chain hash is sealed.
	sealedWatermarkFormat = 2
	// These are offsets in a watermark slot. A plain slot has its chain hash at slotChain. A sealed slot has
	// zeros there, and stores its label and encrypted hash after the space for the cluster ID.
	slotChain  = 40
	slotLabel  = slotFixedBytes + clusterIDBytesMax
	slotSealed = slotLabel + labelBytes
	// slotsPerSalt is the number of slot writes between changes of salt. It keeps each derived key far below
	// GCM's limit of 2^32 random nonces.
	slotsPerSalt = 1 << 24
)

// sealSlot encrypts the chain hash of a slot, in place. A slot is one of the two copies of the record in the
// watermark file. Its other fields stay readable.
func (s *sealer) sealSlot(v []byte) []byte {
	if s == nil {
		return v
	}
	chain := [8]byte(v[slotChain:])
	clear(v[slotChain : slotChain+8])
	binary.BigEndian.PutUint16(v[4:], sealedWatermarkFormat)
	copy(v[slotLabel:], s.label[:])
	copy(v[slotSealed:], s.seal(nil, chain[:], v[4:slotLabel]))
	return putChecksum(v)
}

// labelOfSlot returns the label of a slot that is intact and sealed.
func labelOfSlot(v []byte) (l label, ok bool) {
	if !isIntact(v, slotBytes) || binary.BigEndian.Uint16(v[4:]) != sealedWatermarkFormat {
		return l, false
	}
	return label(v[slotLabel:]), true
}

// openSlot decrypts a sealed slot in place. It leaves a plain or corrupt slot unchanged, for decodeSlot.
func (k keyring) openSlot(v []byte) error {
	l, ok := labelOfSlot(v)
	if !ok {
		return nil
	}
	s, err := k.sealer(l)
	if err != nil {
		return err
	}
	chain, ok := s.open(nil, v[slotSealed:slotSealed+8+sealOverhead], v[4:slotLabel])
	if !ok {
		return corruptf("it fails authentication")
	}
	copy(v[slotChain:], chain)
	binary.BigEndian.PutUint16(v[4:], watermarkFormat)
	putChecksum(v)
	return nil
}
