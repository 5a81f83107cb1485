package exportmeta

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Annotations on an export's ConfigMap or Secret.
const (
	// EditedAnnotation lists the intervals in which a copy had an edit, newest first, as "FROM/TO FROM/TO". It is
	// written with the repair, so it survives the operator's death. status.delivery.edits survives the copy's deletion.
	EditedAnnotation = "conclave.dev/edited"
	// ChangedAnnotation says when the operator last changed the content of a template's copy. The status forgets a
	// pending restart when the template changes, but pods with the earlier content may still run when that template
	// returns.
	ChangedAnnotation = "conclave.dev/changed"
	// SeedAnnotation holds the digest of a template's copy while that copy has the content of its last deploy. It lets
	// a re-created export distinguish that content from a candidate, which may be equal.
	SeedAnnotation = "conclave.dev/seed"
)

// WriteMargin is how long after a reconcile's start a container may still start on the content that the reconcile
// replaces. It allows for the reconcile itself, and for a container that has read the object and is starting.
const WriteMargin = 3 * time.Second

// Digest returns a SHA-256 hash of names and values. That is status.digest of an export that writes a ConfigMap.
func Digest(files map[string]string) string {
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(hash, "%q %d %s", name, len(files[name]), files[name])
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// Stamp is the value of the pod template's annotation by which an export restarts a workload, such as
// 3-9f86d081884c7d65-6ba7b810.
type Stamp struct {
	// Changes and Digest come from the export's status, and UID from its metadata. The text has only the first 16
	// characters of Digest, and the first 8 of UID.
	Changes     int64
	Digest, UID string
	// TemplateHash and Revision are set if each pod template has its own copy.
	TemplateHash string
	Revision     int64
}

func (s Stamp) String() string {
	text := fmt.Sprintf("%d-%.16s-%.8s", s.Changes, s.Digest, s.UID)
	if s.TemplateHash == "" {
		return text
	}
	return fmt.Sprintf("%s%s.%d", text, s.TemplateHash, s.Revision)
}

var stampPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{1,18})-([0-9a-f]{16})-(.{8})(?:([0-9a-f]+)\.(\d{1,18}))?$`)
})

// ParseStamp reverses Stamp.String. ok is false for any other text.
func ParseStamp(text string) (_ Stamp, ok bool) {
	match := stampPattern().FindStringSubmatch(text)
	if match == nil {
		return Stamp{}, false
	}
	changes, _ := strconv.ParseInt(match[1], 10, 64)  // 18 digits always fit.
	revision, _ := strconv.ParseInt(match[5], 10, 64) // An absent revision is 0.
	return Stamp{Changes: changes, Digest: match[2], UID: match[3], TemplateHash: match[4], Revision: revision}, true
}
