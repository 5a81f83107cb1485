package httpapi

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// representation is the form in which a key is sent. Each representation has its own ETags, because one ETag
// must never identify two different bodies.
type representation uint8

const (
	// formRaw is the bare value. Its ETag is the quoted modification revision, such as "42".
	formRaw representation = iota
	// formEntry is a JSON envelope with the value and its metadata. Its ETag looks like "42.meta".
	formEntry
)

// envelopeSuffix distinguishes an envelope's ETag from the bare value's.
const envelopeSuffix = ".meta"

// etag returns a key's ETag at a modification revision. An absent key has revision 0, so it has an ETag too, and
// a client can wait for the key's creation.
func etag(revision uint64, f representation) string {
	var buf [32]byte
	b := append(buf[:0], '"')
	b = strconv.AppendUint(b, revision, 10)
	if f == formEntry {
		b = append(b, envelopeSuffix...)
	}
	return string(append(b, '"'))
}

// tagList is the value of If-Match or If-None-Match.
type tagList struct {
	// any is set for "*".
	any  bool
	tags []entityTag
}

type entityTag struct {
	// opaque includes the quotes.
	opaque string
	weak   bool
}

// maxTags limits the number of ETags in a header.
const maxTags = 32

// listSeparators stand between the elements of a list.
const listSeparators = ", \t"

// readTags parses a header's list of ETags. It returns nil if the header is absent.
func readTags(header http.Header, name string) (*tagList, error) {
	lines := header[textproto.CanonicalMIMEHeaderKey(name)]
	if len(lines) == 0 {
		return nil, nil
	}
	text := lines[0]
	if len(lines) > 1 {
		text = strings.Join(lines, ",")
	}
	text = strings.Trim(text, " \t")
	if text == "*" {
		return &tagList{any: true}, nil
	}
	// Empty elements are ignored (RFC 9110, section 5.6.1.2). A list without any tag
	// is refused: it usually comes from a script's unset variable.
	text = strings.TrimLeft(text, listSeparators)
	list := &tagList{}
	for {
		tag, rest, err := cutTag(text)
		if err != nil {
			return nil, problem.Malformed.Because("%s: %v", name, err)
		}
		if len(list.tags) == maxTags {
			return nil, problem.Malformed.Because("%s: more than %d entity tags", name, maxTags)
		}
		list.tags = append(list.tags, tag)
		if rest == "" {
			return list, nil
		}
		text = rest
	}
}

// cutTag splits the first ETag from a list.
func cutTag(text string) (tag entityTag, rest string, err error) {
	opaque, weak := strings.CutPrefix(text, "W/")
	if text == "" {
		return tag, "", errors.New(`the header is empty; send an entity tag with its quotes, as in "42"`)
	}
	if !strings.HasPrefix(opaque, `"`) {
		return tag, "", fmt.Errorf("%.80s is not an entity tag; include the quotes, as in \"42\"", text)
	}
	end := strings.IndexByte(opaque[1:], '"')
	if end < 0 {
		return tag, "", fmt.Errorf("%.80s lacks its closing quote", text)
	}
	tag = entityTag{opaque: trimProxySuffix(opaque[:end+2]), weak: weak}
	rest = strings.TrimLeft(opaque[end+2:], " \t")
	if rest == "" {
		return tag, "", nil
	}
	if rest[0] != ',' {
		return tag, "", fmt.Errorf("%.80q follows an entity tag without a comma", rest)
	}
	return tag, strings.TrimLeft(rest, listSeparators), nil
}

// proxySuffixes lists the suffixes that Apache and Caddy append to an ETag when they compress a response.
var proxySuffixes = []string{`-gzip"`, `-br"`, `-zstd"`}

// trimProxySuffix returns a quoted ETag as the node sent it: "7-gzip" becomes "7".
func trimProxySuffix(tag string) string {
	for _, suffix := range proxySuffixes {
		stem, found := strings.CutSuffix(tag, suffix)
		// The node's own ETag of a compressed render also ends in -gzip, and keeps that suffix.
		if found && !rendercache.SameContent(tag, stem) {
			return stem + `"`
		}
	}
	return tag
}

// includes reports whether the list matches an ETag, using the weak comparison. "*" matches only if the resource
// exists. A nil list matches nothing.
func (l *tagList) includes(tag string, exists bool) bool {
	if l == nil {
		return false
	}
	if l.any {
		return exists
	}
	for _, t := range l.tags {
		if rendercache.SameContent(t.opaque, tag) {
			return true
		}
	}
	return false
}

// neverRevision matches no key's revision. It stands for a weak or invalid ETag.
const neverRevision = math.MaxUint64

// readPrecondition parses a write's If-Match and If-None-Match headers.
func readPrecondition(header http.Header) (config.Precondition, error) {
	var none config.Precondition
	match, err := readTags(header, "If-Match")
	if err != nil {
		return none, err
	}
	noneMatch, err := readTags(header, "If-None-Match")
	if err != nil {
		return none, err
	}
	switch {
	case match != nil && noneMatch != nil:
		return none, problem.Malformed.Because("send If-Match or If-None-Match, not both")
	case noneMatch != nil && !noneMatch.any:
		return none, problem.Unsupported.Because("If-None-Match on a write must be *, which means create only")
	case noneMatch != nil:
		return config.IfAbsent(), nil
	case match == nil:
		return none, nil
	case match.any:
		return config.IfExists(), nil
	case len(match.tags) > 1:
		return none, problem.Unsupported.Because("If-Match on a write takes one entity tag, not %d", len(match.tags))
	default:
		return config.IfRevision(match.tags[0].revision()), nil
	}
}

// revision returns the modification revision in the ETag of a value or its envelope. It returns neverRevision
// for an ETag that this API can't have issued, and for a weak ETag, which never matches in If-Match (RFC 9110).
func (t entityTag) revision() uint64 {
	digits := strings.TrimSuffix(strings.Trim(t.opaque, `"`), envelopeSuffix)
	revision, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || t.weak || strconv.FormatUint(revision, 10) != digits {
		return neverRevision
	}
	return revision
}
