package logcmd

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file defines the stored form of an access document; see docs/contribute/formats.md.
// Apply and Restore depend on the layout, its limit and its charges, so only a
// new feature level may change them. Decoding checks the structure only.

// maxEncodedAccessBytes bounds the stored form, which is shorter than the JSON.
const maxEncodedAccessBytes = 256 << 10

// Estimated memory of each decoded part, excluding its strings and including the policy's indexes.
const (
	accessDocumentBytes = 512
	accessRuleBytes     = 96
	accessNameBytes     = 20
	accessGroupBytes    = 128
	accessMemberBytes   = 160
	accessTokenBytes    = 448
	accessRevokedBytes  = 80
)

// storedModes lists the modes by their stored numbers, in order of strictness.
var storedModes = []access.Mode{"", access.Open, access.Report, access.Enforced}

// EncodeAccess returns the stored form of a checked document.
func EncodeAccess(d *access.Document) []byte {
	// The first three bytes are Mode, MinimumMode and AuditReads.
	out := []byte{byte(slices.Index(storedModes, d.Mode)), byte(slices.Index(storedModes, d.MinimumMode)), 0}
	if d.AuditReads {
		out[2] = 1
	}
	out = codec.AppendList(out, d.Rules, func(out []byte, r access.Rule) []byte {
		out = codec.AppendTexts(out, r.Who)
		out = codec.AppendTexts(out, r.May)
		return codec.AppendTexts(out, r.Keys)
	})
	out = codec.AppendList(out, slices.Sorted(maps.Keys(d.Groups)), func(out []byte, name string) []byte {
		out = codec.AppendText(out, name)
		return codec.AppendTexts(out, d.Groups[name])
	})
	out = codec.AppendList(out, d.Tokens, func(out []byte, t access.Token) []byte {
		out = codec.AppendText(out, t.Name)
		out = codec.AppendText(out, t.SHA256)
		out = appendTime(out, t.Issued)
		return appendTime(out, t.Expires)
	})
	out = codec.AppendList(out, d.Revocations, func(out []byte, r access.Revocation) []byte {
		out = codec.AppendText(out, r.Who)
		out = appendTime(out, r.IssuedBefore)
		return codec.AppendText(out, r.PodUID)
	})
	if len(d.Sensitive) > 0 { // Without any, the encoding is the same as at AccessLevel.
		out = codec.AppendTexts(out, d.Sensitive)
	}
	return out
}

func appendTime(out []byte, t time.Time) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(out, uint64(t.Unix())), uint64(t.Nanosecond()))
}

// StoredAccess is an access document in the state. It never changes once it is there.
type StoredAccess struct {
	// Encoded is the stored form. The strings of Document share its memory.
	Encoded  string
	Document *access.Document
	// Strictness is the higher stored number of the two modes.
	Strictness uint64
	// Bytes is the document's estimated memory use.
	Bytes    int64
	Revision uint64
}

// DecodeAccess reads the stored form of a feature level. It keeps no part of data.
func DecodeAccess(data []byte, level uint64) (*StoredAccess, error) {
	if len(data) > maxEncodedAccessBytes {
		return nil, input.Invalidf("access document", "it has %d bytes; the limit is %d", len(data),
			maxEncodedAccessBytes)
	}
	// The allocator rounds the text up by as much as a quarter.
	textBytes := int64(len(data) + len(data)/4)
	in := &accessReader{Reader: codec.Reader{Rest: data}, input: string(data), charge: accessDocumentBytes + textBytes}
	const lastMode = 3 // the last index of storedModes
	mode := in.upTo(lastMode)
	minimum := in.upTo(lastMode)
	d := &access.Document{Mode: storedModes[mode], MinimumMode: storedModes[minimum], AuditReads: in.upTo(1) == 1}
	d.Rules = readList(in, accessRuleBytes, func() access.Rule {
		return access.Rule{
			Who:  readList(in, accessNameBytes, in.text),
			May:  readList(in, accessNameBytes, func() access.Right { return access.Right(in.text()) }),
			Keys: readList(in, accessNameBytes, in.text),
		}
	})
	d.Groups = in.groups()
	d.Tokens = readList(in, accessTokenBytes, func() access.Token {
		return access.Token{Name: in.text(), SHA256: in.text(), Issued: in.time(), Expires: in.time()}
	})
	d.Revocations = readList(in, accessRevokedBytes, func() access.Revocation {
		return access.Revocation{Who: in.text(), IssuedBefore: in.time(), PodUID: in.text()}
	})
	if len(in.Rest) > 0 && level >= feature.SensitiveLevel {
		d.Sensitive = readList(in, accessNameBytes, in.text)
		if len(d.Sensitive) == 0 || len(d.Sensitive) > access.MaxSensitive {
			in.Malformed = true
		}
	}
	if in.Malformed || len(in.Rest) > 0 {
		return nil, input.Invalidf("access document", "its %d bytes don't match the stored layout", len(data))
	}
	return &StoredAccess{Encoded: in.input, Document: d, Strictness: max(mode, minimum), Bytes: in.charge}, nil
}

// accessReader decodes the parts of an access document, and sums their estimated memory use.
type accessReader struct {
	codec.Reader
	input  string
	charge int64
}

// upTo reads a number, and marks the input as malformed if the number exceeds limit.
func (r *accessReader) upTo(limit uint64) uint64 {
	n := r.Uvarint()
	if n > limit {
		r.Rest, r.Malformed = nil, true
		return 0
	}
	return n
}

// count reads the length of a list, and charges elementBytes for each element. An element takes at least one
// byte of input, which bounds the length.
func (r *accessReader) count(elementBytes int64) uint64 {
	n := r.upTo(uint64(len(r.Rest)))
	r.charge += int64(n) * elementBytes
	return n
}

// text reads a string that shares the memory of r.input.
func (r *accessReader) text() string {
	length := len(r.Bytes())
	end := len(r.input) - len(r.Rest)
	return r.input[end-length : end]
}

func (r *accessReader) time() time.Time {
	return time.Unix(int64(r.Uvarint()), int64(r.upTo(999_999_999))).UTC()
}

func (r *accessReader) groups() map[string][]string {
	n := r.count(accessGroupBytes)
	if n == 0 {
		return nil
	}
	groups := map[string][]string{}
	for range n {
		name := r.text()
		groups[name] = readList(r, accessMemberBytes, r.text)
		if groups[name] == nil {
			groups[name] = []string{} // JSON shows [], not null.
		}
	}
	return groups
}

func readList[T any](r *accessReader, elementBytes int64, element func() T) []T {
	n := r.count(elementBytes)
	if n == 0 {
		return nil
	}
	list := make([]T, n)
	for i := range list {
		list[i] = element()
	}
	return list
}

// SetAccess is the log format of config.SetAccess. Only append fields.
type SetAccess struct {
	Namespace string
	// Document is the result of EncodeAccess, or empty for a removal.
	Document   []byte
	IfKind     model.PreconditionKind
	IfRevision uint64
}

// Check implements Command.
func (f *SetAccess) Check() error {
	if f.Namespace != "" {
		if err := model.CheckNamespace(f.Namespace); err != nil {
			return err
		}
	} else if len(f.Document) == 0 {
		return input.Invalidf("access document", "the store's document can't be removed; replace it")
	}
	return checkCondition(f.IfKind)
}

// AccessScope implements Command.
func (f *SetAccess) AccessScope() (string, bool) { return f.Namespace, true }
