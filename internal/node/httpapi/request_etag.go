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
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// form is a representation of a key. Each has entity tags of its own, since
// one tag must never stand for two sequences of bytes.
type form uint8

const (
	// formRaw is the value's own bytes; its tag is the quoted modification
	// revision.
	formRaw form = iota
	// formEntry is the JSON envelope; its tag has envelopeMark added.
	formEntry
)

// envelopeMark tells the tags of envelopes from those of values.
const envelopeMark = ".meta"

// etag returns the entity tag of a key at a modification revision. Revision 0
// is that of an absent key, which so has a tag too, and one can wait for it to
// change.
func etag(revision uint64, f form) string {
	var buf [32]byte
	b := append(buf[:0], '"')
	b = strconv.AppendUint(b, revision, 10)
	if f == formEntry {
		b = append(b, envelopeMark...)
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

// maxTags bounds a list of entity tags.
const maxTags = 32

// listSeparators stand between the elements of a list.
const listSeparators = ", \t"

// readTags reads a list of entity tags from a header. It returns nil when the
// header is absent.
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

// cutTag splits the first entity tag from a list.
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

// proxySuffixes are what Apache and Caddy append to an ETag when they compress a response.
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

// includes tells whether the list names the representation with this tag, of
// a key that exists or not. Weak tags count: what is the same byte for byte is
// the same.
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

// neverRevision is the revision of a tag that was never given out.
const neverRevision = math.MaxUint64

// precondition reads If-Match and If-None-Match of a write.
func precondition(header http.Header) (config.Precondition, error) {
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

// revision returns the modification revision that a tag stands for. A tag of
// the envelope stands for the same write as the value's. By RFC 9110 a weak tag
// never matches in If-Match, nor does one that was never given out.
func (t entityTag) revision() uint64 {
	digits := strings.TrimSuffix(strings.Trim(t.opaque, `"`), envelopeMark)
	revision, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || t.weak || strconv.FormatUint(revision, 10) != digits {
		return neverRevision
	}
	return revision
}
