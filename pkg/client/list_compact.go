package client

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	// compactPageType is the media type of a page with lengths and raw bytes, which takes a fraction of JSON's time to
	// decode. internal/node/serving/httpapi/routes_keys_compact.go defines the format.
	compactPageType = "application/vnd.conclave.page.v1"
	// acceptedPageTypes is the Accept header of a list request. It includes JSON, which is the default of
	// the API, and so what callers' test doubles send.
	acceptedPageTypes = compactPageType + ", application/json;q=0.9"
	// compactEntryBytesMin is the size of an entry whose six fields have one byte each.
	compactEntryBytesMin = 6
)

var errCorruptPage = errors.New("the page is truncated or corrupt")

// decodeCompactPage decodes a page of compactPageType. The result doesn't refer to data, so a caller that keeps one
// entry doesn't keep the whole reply in memory.
func decodeCompactPage(data []byte) (*Page, error) {
	in := compactReader{rest: data}
	page := new(Page)
	namespace := string(in.bytes())
	page.Revision = in.number()
	page.Next = string(in.bytes())
	page.Prefixes = make([]string, in.count(1))
	for i := range page.Prefixes {
		page.Prefixes[i] = string(in.bytes())
	}
	hasValues := in.number() != 0
	page.Entries = make([]Entry, in.count(compactEntryBytesMin))
	previous := new(Entry)
	for i := range page.Entries {
		e := &page.Entries[i]
		e.Namespace = namespace
		e.Key = string(in.bytes())
		e.Revision = in.number()
		e.CreateRevision = in.number()
		e.Version = in.number()
		e.Type = reuseString(previous.Type, in.bytes())
		e.Author = reuseString(previous.Author, in.bytes())
		if hasValues {
			e.Value = bytes.Clone(in.bytes())
		}
		previous = e
	}
	if in.failed {
		return nil, errCorruptPage
	}
	if len(in.rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes follow its last entry", errCorruptPage, len(in.rest))
	}
	return page, nil
}

// reuseString returns text as a string. It saves the allocation if text equals previous.
func reuseString(previous string, text []byte) string {
	if previous == string(text) {
		return previous
	}
	return string(text)
}

// A compactReader consumes the fields of a compact page. After a failure, all its methods return zero values.
type compactReader struct {
	rest   []byte
	failed bool
}

func (r *compactReader) fail() {
	r.rest = nil
	r.failed = true
}

func (r *compactReader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// count reads the number of items that follow. It fails if the remaining input is too short for that many items, so
// that a corrupt count can't cause a huge allocation.
func (r *compactReader) count(itemBytesMin int) int {
	n := r.number()
	if n > uint64(len(r.rest)/itemBytesMin) {
		r.fail()
		return 0
	}
	return int(n)
}

// bytes reads a length and that many bytes. The result refers to the input.
func (r *compactReader) bytes() []byte {
	length := r.count(1)
	field := r.rest[:length]
	r.rest = r.rest[length:]
	return field
}
