package explain

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
)

// This file proves which content a container has. Kubernetes keeps no earlier version of a ConfigMap or Secret, the
// object. So the evidence is the time of the object's last write, the export's count of changes, and the count in
// the stamp that the export put on the pod when it restarted the workload.

// kubeletDelay is how long a kubelet may take to update a mounted file: a sync period of a minute, with up to half a
// minute of jitter, and the update itself.
const kubeletDelay = 2 * time.Minute

// content is the data that a container has read from an object.
type content struct {
	// unknown says why nothing proves the content.
	unknown string
	digest  string
	// files is nil if the object no longer has the content.
	files map[string]string
	// release, unless empty, is a release that the export's status names for the digest. A Secret's digest in the
	// status is keyed, so only that name leads to its content.
	release string
	// previousDigest, unless empty, is the digest of the content that the export has delivered before this one.
	previousDigest string
	// isSeed is set if the content came with the pod's template, where no undo reaches it.
	isSeed bool
	// isOutdated is set if the object has newer content.
	isOutdated bool
	// hasFollowed is set if the kubelet may have updated the files since the container started.
	hasFollowed bool
}

func unknown(format string, args ...any) content {
	return content{unknown: fmt.Sprintf(format, args...)}
}

// contentOf returns the data that a container has from an object now.
func contentOf(p *pod, u *use, o *object, now time.Time) content {
	start, isRunning := p.startOf(u.container)
	gone := slices.IndexFunc(u.assignments, func(a assignment) bool { return a.isGone })
	switch {
	case errors.Is(o.err, kubectl.ErrNotFound):
		return unknown("%s doesn't exist; to see why, describe ConfigExport %s", u.object, u.export.Metadata.Name)
	case o.err != nil:
		return unknown("%v", o.err)
	case start.IsZero():
		return unknown("the container hasn't started; to see why, describe the pod")
	case gone >= 0:
		return unknown("%s no longer exists, and may have overridden the values; restore it", u.assignments[gone].object)
	case u.unresolved != "":
		return unknown("subPathExpr selects the file by %s, whose value the pod's spec doesn't fix; read the file in the container",
			u.unresolved)
	}
	w := writesOf(o, u.export)
	atStart := contentAtStart(p, u, o, w, start)
	isUnchanged := atStart.files != nil
	other, otherWritten := u.lastOtherWrite()
	const justChanged = "%s has just changed, and the kubelet may take 2 minutes to update the files; ask again then"
	switch {
	case u.missing != "" && (atStart.unknown != "" || (u.follows && !isUnchanged)):
		return unknown("%s, so the kubelet keeps all old files of the volume; restore it, or make it optional", u.missing)
	// Each update writes a new folder, and deletes the old one's files. A mount of a single file keeps that file open.
	case u.isFolder && isRunning && (!isUnchanged || otherWritten.After(start) || u.hasGeneratedFiles):
		return unknown("the volume may have changed since the container started, and the kubelet then empties a folder that subPath selects; read the files in the container")
	case !u.follows || !isRunning || isUnchanged:
		return atStart
	case now.Before(latest(w.until, w.edited).Add(kubeletDelay)):
		return unknown(justChanged, u.object)
	case now.Before(otherWritten.Add(kubeletDelay)): // It may have been missing until then.
		return unknown(justChanged, other)
	}
	c := o.content(u.export)
	c.hasFollowed = true
	return c
}

// content returns the current content of an export's object.
func (o *object) content(x *export) content {
	c := content{digest: o.digest, files: o.files, isSeed: o.Metadata.Annotations[exportmeta.SeedAnnotation] == o.digest}
	if x.Status.Digest == o.digest {
		c.previousDigest = x.Status.PreviousDigest
	}
	return c
}

// doubtAbout returns why a container may have got other entries from an object than the object has now, or "".
func doubtAbout(p *pod, u *use, o *object, now time.Time) string {
	isMissing := errors.Is(o.err, kubectl.ErrNotFound)
	switch {
	case isMissing && u.optional:
		return ""
	case isMissing:
		return u.object + " no longer exists"
	case o.err != nil:
		return u.object + " can't be read"
	}
	start, isRunning := p.startOf(u.container)
	written, created := o.lastWrite(), o.Metadata.CreationTimestamp
	hasWaited := !u.optional && written.Equal(created) && !start.Before(created)
	hasFollowed := u.follows && isRunning && u.missing == "" && !now.Before(written.Add(kubeletDelay))
	isCurrent := u.startedAfter(p, start, written) || hasWaited || hasFollowed
	if u.export != nil { // An export's records prove more, such as the removal of an entry.
		isCurrent = contentOf(p, u, o, now).files != nil
	}
	if isCurrent {
		return ""
	}
	return u.object + " has changed since the container started, or just before"
}

// lastWrite returns when one of an object's entries was last set.
func (o *object) lastWrite() time.Time {
	last := o.Metadata.CreationTimestamp
	for _, entry := range o.Metadata.ManagedFields {
		if entry.ownsEntries() {
			last = latest(last, entry.Time)
		}
	}
	return last
}

func (m *managedFields) ownsEntries() bool {
	return bytes.Contains(m.FieldsV1, []byte(`"f:data"`)) || bytes.Contains(m.FieldsV1, []byte(`"f:binaryData"`))
}

// startedAfter reports whether a container that started at start has certainly seen a write of the use's object.
func (u *use) startedAfter(p *pod, start, written time.Time) bool {
	switch {
	case p.Metadata.CreationTimestamp.After(written):
		return true
	case u.mountPath == "":
		return !start.Before(written.Add(exportmeta.WriteMargin))
	}
	// A restarted container finds the volume as the kubelet last updated it.
	return u.missing == "" && !start.Before(written.Add(kubeletDelay))
}

// writes says when an object's content was last written.
type writes struct {
	// The operator's last write was between from and until. from is zero if nothing bounds it.
	from, until time.Time
	// edited is when another writer last set an entry, or zero.
	edited time.Time
	// templateHash is set for a pod template's own copy.
	templateHash string
}

func writesOf(o *object, x *export) writes {
	created := o.Metadata.CreationTimestamp
	if o.Immutable && o.Metadata.Labels[labelTrial] != "" {
		return writes{} // A trial's copy is older than its pods, and can't change.
	}
	w := writes{until: created}
	for _, entry := range o.Metadata.ManagedFields {
		switch {
		case bytes.Contains(entry.FieldsV1, []byte(`"f:`+labelExport+`"`)):
			w.until = latest(w.until, entry.Time)
		case entry.ownsEntries():
			w.edited = latest(w.edited, entry.Time)
		}
	}
	if hash, isCopy := strings.CutPrefix(o.Metadata.Name, x.Metadata.Name+"-"); isCopy {
		// The operator dates each change of such a copy. A copy without a date has never changed.
		changed, _ := time.Parse(time.RFC3339, o.Metadata.Annotations[exportmeta.ChangedAnnotation])
		w.from, w.until, w.templateHash = latest(created, changed), latest(created, changed), hash
		return w
	}

	// The API server also dates a change of only the labels or owners. But the restart follows the write of the
	// content within seconds, so an earlier date belongs to that write.
	status := &x.Status
	isPending := len(status.PendingRestarts) > 0
	if isPending || !w.until.After(latest(created, status.RestartedTime)) {
		w.from = w.until
	}
	// The API server doesn't date the removal of an entry. But the restart, or else the status, follows any change.
	if status.Changes > 1 {
		w.until = latest(w.until, status.RestartedTime)
		for _, entry := range x.Metadata.ManagedFields {
			if entry.Subresource == "status" && (isPending || len(x.Spec.Restart) == 0) {
				w.until = latest(w.until, entry.Time)
			}
		}
	}
	return w
}

// contentAtStart returns the content that an object had when a container started. The first matching case wins.
func contentAtStart(p *pod, u *use, o *object, w writes, start time.Time) content {
	x, status := u.export, &u.export.Status
	isAfter := func(t time.Time) bool { return u.startedAfter(p, start, t) }
	created := o.Metadata.CreationTimestamp
	// A Secret's annotation has the digest in the keyed form of the status and the stamp.
	digest := cmp.Or(o.Metadata.Annotations[annotationDigest], o.digest)
	stamp, isStamped := exportmeta.ParseStamp(p.Metadata.Annotations[annotationStamp+x.Metadata.Name])
	// A stamp stays in later pod templates, which have other copies, and outlives its export.
	isStamped = isStamped && stamp.TemplateHash == w.templateHash && strings.HasPrefix(x.Metadata.UID, stamp.UID)
	const remedy = "restart the pod to give it the current content"

	switch {
	case !isAfter(w.edited):
		return unknown("somebody has edited %s by hand since the container started, or just before; %s", u.object, remedy)
	case isAfter(w.until):
		return o.content(x)
	case startedDuringEdit(o, x, start):
		return unknown("the container started while %s had an edit by hand, which was then reverted; %s", u.object, remedy)
	case start.Before(created):
		return unknown("the container is older than %s, which may have been deleted and created again; %s", u.object, remedy)
	case w.until.Equal(created) && !u.optional:
		return o.content(x) // The container has waited for the object, which has never changed.
	case isStamped && strings.HasPrefix(digest, stamp.Digest) && !p.Metadata.CreationTimestamp.Before(w.until):
		return o.content(x) // The operator restarts a workload only after the write.
	}

	// The first content needs no restart, so its pods have no stamp. If the export has taken the object over, such
	// pods may have even older content.
	count := stamp.Changes
	if !isStamped {
		count = 0
		if !created.Before(x.Metadata.CreationTimestamp) && (!u.optional || isAfter(created)) {
			count = 1
		}
	}
	// The operator records only the edits of a copy. In another object, an unexplained write may have reverted an edit.
	isAccounted := count > 0 && status.Digest == digest && status.TemplateHash == w.templateHash &&
		(x.Spec.CopyOf != "" || !w.from.IsZero())
	// A pause lets an edit become the previous content, so the stamp must agree.
	hasPrevious := status.PreviousDigest != "" && (!isStamped || strings.HasPrefix(status.PreviousDigest, stamp.Digest))
	switch {
	case isAccounted && count == status.Changes:
		return o.content(x)
	case isAccounted && count == status.Changes-1 && hasPrevious && start.Before(w.from):
		c := content{digest: status.PreviousDigest, isOutdated: true}
		if status.Delivery.ReleaseDigest == c.digest {
			c.release = status.Delivery.Release
		}
		return c
	}
	return unknown("%s was written after the container started, or just before, and nothing records what it had then; %s",
		u.object, remedy)
}

// startedDuringEdit reports whether the operator has recorded an edit of a copy at the time of a container's start.
func startedDuringEdit(o *object, x *export, start time.Time) bool {
	intervals := strings.Fields(o.Metadata.Annotations[exportmeta.EditedAnnotation])
	return slices.ContainsFunc(append(intervals, x.Status.Delivery.Edits...), func(interval string) bool {
		begin, end, _ := strings.Cut(interval, "/")
		from, _ := time.Parse(time.RFC3339, begin)
		to, err := time.Parse(time.RFC3339, end) // An unrepaired edit has no end.
		return !start.Before(from) && (err != nil || !start.After(to))
	})
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
