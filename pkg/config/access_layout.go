package config

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// This file defines the stored form of an access document; see docs/contribute/formats.md.
// Apply and Restore depend on the layout, its limit and its charges, so only a
// new feature level may change them. Decoding checks the structure only.

// maxEncodedAccessBytes bounds the stored form, which is shorter than the JSON.
const maxEncodedAccessBytes = 256 << 10

// Memory that the decoded parts take beside their text, with the policy's indexes.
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

// encodeAccess returns the stored form of a checked document.
func encodeAccess(d *access.Document) []byte {
	out := []byte{byte(slices.Index(storedModes, d.Mode)), byte(slices.Index(storedModes, d.MinimumMode)), 0}
	if d.AuditReads {
		out[2] = 1
	}
	out = appendList(out, d.Rules, func(out []byte, r access.Rule) []byte {
		return appendNames(appendNames(appendNames(out, r.Who), r.May), r.Keys)
	})
	out = appendList(out, slices.Sorted(maps.Keys(d.Groups)), func(out []byte, name string) []byte {
		return appendNames(appendText(out, name), d.Groups[name])
	})
	out = appendList(out, d.Tokens, func(out []byte, t access.Token) []byte {
		return appendTime(appendTime(appendText(appendText(out, t.Name), t.SHA256), t.Issued), t.Expires)
	})
	out = appendList(out, d.Revocations, func(out []byte, r access.Revocation) []byte {
		return appendText(appendTime(appendText(out, r.Who), r.IssuedBefore), r.PodUID)
	})
	if len(d.Sensitive) > 0 { // Without any, the bytes are those of AccessLevel.
		out = appendNames(out, d.Sensitive)
	}
	return out
}

func appendList[T any](out []byte, list []T, element func([]byte, T) []byte) []byte {
	out = binary.AppendUvarint(out, uint64(len(list)))
	for _, e := range list {
		out = element(out, e)
	}
	return out
}

func appendNames[S ~string](out []byte, names []S) []byte {
	return appendList(out, names, func(out []byte, name S) []byte { return appendText(out, string(name)) })
}

func appendTime(out []byte, t time.Time) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(out, uint64(t.Unix())), uint64(t.Nanosecond()))
}

// storedAccess is an access document in the state. It never changes once it is there.
type storedAccess struct {
	// encoded shares its memory with the strings of document.
	encoded  string
	document *access.Document
	// strictness is the higher stored number of the two modes.
	strictness uint64
	bytes      int64
	revision   uint64
}

// decodeAccess reads the stored form of a feature level. It keeps no part of data.
func decodeAccess(data []byte, level uint64) (*storedAccess, error) {
	if len(data) > maxEncodedAccessBytes {
		return nil, invalid("access document", "it has %d bytes; the limit is %d", len(data), maxEncodedAccessBytes)
	}
	// The allocator rounds the text up by as much as a quarter.
	in := &accessReader{fieldReader{rest: data}, string(data), accessDocumentBytes + int64(len(data)+len(data)/4)}
	mode, minimum := in.upTo(3), in.upTo(3)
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
	if len(in.rest) > 0 && level >= SensitiveLevel {
		d.Sensitive = readList(in, accessNameBytes, in.text)
		in.short = in.short || len(d.Sensitive) == 0 || len(d.Sensitive) > access.MaxSensitive
	}
	if in.short || len(in.rest) > 0 {
		return nil, invalid("access document", "its %d bytes don't match the stored layout", len(data))
	}
	return &storedAccess{encoded: in.whole, document: d, strictness: max(mode, minimum), bytes: in.charge}, nil
}

// accessReader reads the parts of a document and sums their charges.
type accessReader struct {
	fieldReader
	whole  string
	charge int64
}

func (r *accessReader) upTo(limit uint64) uint64 {
	n := r.number()
	if n > limit {
		r.rest, r.short = nil, true
		return 0
	}
	return n
}

// count reads the length of a list. Each element takes at least one byte.
func (r *accessReader) count(elementBytes int64) uint64 {
	n := r.upTo(uint64(len(r.rest)))
	r.charge += int64(n) * elementBytes
	return n
}

func (r *accessReader) text() string {
	length := len(r.bytes())
	end := len(r.whole) - len(r.rest)
	return r.whole[end-length : end]
}

func (r *accessReader) time() time.Time {
	return time.Unix(int64(r.number()), int64(r.upTo(999_999_999))).UTC()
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
