package httpapi

import (
	"encoding/binary"
	"io"
	"net/http"
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// compactPageMediaType is the form of a page that pkg/client asks for, because JSON costs both sides several times
// the CPU. MessagePack would need a library in pkg/client, which links no other module.
//
// A number is an unsigned varint, as in encoding/binary. A string is its length as a number, and then its bytes.
//
//	page:  namespace, revision, next cursor, count of prefixes, each prefix, 1 with values or else 0,
//	       count of entries, each entry
//	entry: key, revision, create revision, version, media type, author, and the value if the page has values
//
// Released clients refuse any other field, so a change needs a new media type. openapi.json omits this type, because
// generated clients name every listed type in Accept, and couldn't decode it.
const compactPageMediaType = "application/vnd.conclave.page.v1"

// wantsCompactPage reports whether a listing gets the compact form. That form has no times, and can't hide a value,
// so a request for either gets JSON.
func wantsCompactPage(r *http.Request, times bool) bool {
	return !times && !hidesSensitive(r) && prefers(r.Header["Accept"], compactPageMediaType, jsonMediaType)
}

// writeCompactPage writes a page in the form of compactPageMediaType. It ignores write errors, which mean that the
// client has disconnected.
func writeCompactPage(out io.Writer, namespace string, page *config.Page, revision uint64, values bool) {
	fields := appendString(nil, namespace)
	fields = binary.AppendUvarint(fields, revision)
	fields = appendString(fields, page.Next)
	fields = binary.AppendUvarint(fields, uint64(len(page.Prefixes)))
	_, _ = out.Write(fields)
	for _, prefix := range page.Prefixes {
		fields = appendString(fields[:0], prefix)
		_, _ = out.Write(fields)
	}
	var valuesFlag uint64
	if values {
		valuesFlag = 1
	}
	fields = binary.AppendUvarint(fields[:0], valuesFlag)
	fields = binary.AppendUvarint(fields, uint64(len(page.Entries)))
	_, _ = out.Write(fields)
	for _, e := range page.Entries {
		fields = appendString(fields[:0], e.Key)
		fields = binary.AppendUvarint(fields, e.ModRevision)
		fields = binary.AppendUvarint(fields, e.CreateRevision)
		fields = binary.AppendUvarint(fields, e.Version)
		fields = appendString(fields, e.MediaType)
		fields = appendString(fields, e.Author)
		if !values {
			_, _ = out.Write(fields)
			continue
		}
		fields = binary.AppendUvarint(fields, uint64(len(e.Value)))
		_, _ = out.Write(fields)
		// A jsonWriter buffers each write whole, and a slow client must not hold a copy of a large value.
		for part := range slices.Chunk(e.Value, jsonChunkBytes) {
			_, _ = out.Write(part)
		}
	}
}

// appendString appends a string of a compact page.
func appendString(to []byte, s string) []byte {
	return append(binary.AppendUvarint(to, uint64(len(s))), s...)
}
