package config

import (
	"mime"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Entry is a key at one revision: a value, or a tombstone if the revision deleted the key.
// Entries are shared and read-only, including Value.
//
// It has a Key, a Value and a MediaType. CreateRevision created the key. Author wrote this version
// at ModRevision and TimeMillis. Version counts the writes since creation, from 1. The method
// Deleted reports a tombstone, whose Version is 0.
type Entry = model.Entry

// valueBytes returns the length of the value, and 0 for an absent key.
func valueBytes(e *Entry) int {
	if e == nil {
		return 0
	}
	return len(e.Value)
}

// Limits of names, in bytes.
const (
	MaxNamespaceBytes = model.MaxNamespaceBytes // 63
	MaxKeyBytes       = model.MaxKeyBytes       // 512
)

// CheckNamespace returns an InvalidError unless s is a DNS label: 1 to 63 of
// a-z, 0-9 and '-', with no '-' at either end.
func CheckNamespace(s string) error { return model.CheckNamespace(s) }

// CheckKey returns an InvalidError unless s is a key: 1 to 512 bytes of UTF-8
// in segments separated by '/', none of them empty, "." or "..", and without
// control characters. Keys are compared byte by byte; nothing is normalised.
//
// Apply and Restore use the same rules, which therefore never change: a stricter rule would reject existing logs
// and snapshots, and members of different versions would diverge.
func CheckKey(s string) error { return model.CheckKey(s) }

// CheckPrefix returns an InvalidError unless some valid key starts with s. The empty
// prefix is valid.
func CheckPrefix(s string) error { return model.CheckPrefix(s) }

const (
	// MaxValueBytes is the size of the largest value: 2 MiB.
	MaxValueBytes = input.MaxValueBytes // 2 << 20
	// MaxMediaTypeBytes is the length of the longest media type, parameters
	// included.
	MaxMediaTypeBytes = model.MaxMediaTypeBytes // 255
	// DefaultMediaType is the media type that a write gets if it specifies no type.
	DefaultMediaType = model.DefaultMediaType // "application/octet-stream"
)

// mediaTypeOrDefault returns mediaType, or DefaultMediaType if it is empty.
func mediaTypeOrDefault(mediaType string) string {
	if mediaType == "" {
		return DefaultMediaType
	}
	return mediaType
}

// CheckMediaType returns an InvalidError unless s is a media type such as
// "text/plain; charset=utf-8".
func CheckMediaType(s string) error {
	if err := model.CheckMediaTypeBytes(s); err != nil {
		return err
	}
	name, _, err := mime.ParseMediaType(s)
	if err != nil {
		return input.Invalidf("media type", "%q: %v", s, err)
	}
	if !strings.Contains(name, "/") {
		return input.Invalidf("media type", "%q has no subtype, as in \"text/plain\" or \"application/json\"", s)
	}
	return nil
}
