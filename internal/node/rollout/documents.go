package rollout

import (
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// MaxCompared is the number of a channel's requests whose documents the leader compares.
	MaxCompared = readertable.MaxDocuments
	// otherDocuments is the ID of the one entry for all documents that have none of their own.
	otherDocuments = 1
	// dropAfter is how long a document may have no working reader before the rollout goes on without it.
	dropAfter = 10 * time.Minute
)

// document is a document that the candidate changes: its entry in the record, and its readers.
type document struct {
	config.RolloutDocument
	tally
	// recorded is set if an earlier decision has entered it.
	recorded bool
	// vacated is set if an export has left it for another request.
	vacated bool
}

// phase says what a document means for the current step. A rescue is no phase: a document
// can have one in each of them.
type phase uint8

const (
	// deferred documents need evidence, but not in this step.
	deferred phase = iota
	// due documents hold the step until one of their readers has accepted for a whole bake.
	due
	// passed documents have that evidence.
	passed
	// dropped documents have had no working reader for dropAfter, or only deleted exports. The rollout goes on without them.
	dropped
	// scaledToZero documents have only exports without replicas. They hold no step.
	scaledToZero
	// pooled is the entry otherDocuments. It never holds a step, and is never dropped.
	pooled
)

// scope says which documents a step needs evidence for.
type scope uint8

const (
	// anyDocument needs one reader, of whichever document.
	anyDocument scope = iota
	// sharedDocuments needs a reader of each document that has had two or more.
	sharedDocuments
	// everyDocument needs a reader of each document.
	everyDocument
)

func (doc *document) phase(s scope) phase {
	mayHaveSeveral := doc.Several || doc.Exits > 0 // Those that exited may be in a back-off.
	switch {
	case doc.Passed:
		return passed
	case doc.Dropped:
		return dropped
	case doc.ID == otherDocuments:
		return pooled
	case doc.isScaledToZero():
		return scaledToZero
	case s == everyDocument, s == sharedDocuments && mayHaveSeveral && !doc.nobodyAllowsTrial():
		return due
	}
	return deferred
}

// isScaledToZero reports whether only exports without replicas read the document, and nothing
// speaks against the candidate for it.
func (doc *document) isScaledToZero() bool {
	return doc.withoutReplicas > 0 && doc.withoutReplicas == doc.recent && doc.owing == 0 && !doc.Ended
}

// awaitedReader describes the wait for a document without a working reader.
func (doc *document) awaitedReader() string {
	return "a reader of " + doc.Name + " that works; if it has none any more, promote the rollout"
}

// scope returns the scope of the current step.
func (d *decider) scope() scope {
	// Without triers, only a step that selects all readers is sure to reach each document.
	reachesEach := d.can.tryEachDocument || d.rollout.Cut == config.CutAll
	switch {
	case inLastStep(d.channel) && reachesEach:
		return everyDocument
	case d.fleet.Wide:
		return sharedDocuments
	}
	return anyDocument
}

// documentID identifies a request's document in a channel's record.
func documentID(r *readertable.Request) uint64 {
	sum := fnv.New64a()
	for _, part := range []string{r.Layers, r.Keys, r.Format, r.Profile, r.Separator, strconv.FormatBool(r.KeepCase)} {
		_, _ = sum.Write([]byte(part + "\xff"))
	}
	return max(sum.Sum64(), otherDocuments+1)
}

func recordedDocuments(fleet *config.Fleet) (documents []*document) {
	for _, entry := range fleet.Documents {
		documents = append(documents, &document{RolloutDocument: entry, recorded: true})
	}
	return documents
}

// documentByID returns a document, or nil.
func (d *decider) documentByID(id uint64) *document {
	for _, doc := range d.documents {
		if doc.ID == id {
			return doc
		}
	}
	return nil
}

// enterDocument returns the document of a request, and adds it if it is new. It returns nil
// if the candidate doesn't change that document.
func (d *decider) enterDocument(request *readertable.Request) *document {
	effect := d.in.Effects[request]
	if effect == Unchanged {
		return nil
	}
	id := documentID(request)
	if doc := d.documentByID(id); doc != nil {
		return doc
	}
	pool := d.documentByID(otherDocuments)
	ownEntries := len(d.documents)
	if pool != nil {
		ownEntries--
	}
	if effect != Uncompared && ownEntries < MaxCompared {
		return d.addDocument(id, request.Name())
	}
	d.pooledRequests++
	if pool == nil {
		pool = d.addDocument(otherDocuments, "other documents")
	}
	return pool
}

func (d *decider) addDocument(id uint64, name string) *document {
	doc := &document{RolloutDocument: config.RolloutDocument{ID: id, Name: name}}
	d.documents = append(d.documents, doc)
	return doc
}

// forgetUnreadDocuments removes the documents that the rollout shouldn't wait for: one that
// only a moved export read, and a new one whose readers went long ago.
func (d *decider) forgetUnreadDocuments() {
	d.documents = slices.DeleteFunc(d.documents, func(doc *document) bool {
		if doc.vacated && doc.readers == 0 {
			return true
		}
		return !doc.recorded && doc.recent == 0
	})
}

// updateDocuments notes in each document's entry what its readers have shown.
func (d *decider) updateDocuments() {
	if d.channel.AwaitsApproval() || d.in.Comparing {
		// A new entry could give a reader an unapproved candidate, or stand for a document that doesn't change.
		d.documents = slices.DeleteFunc(d.documents, func(doc *document) bool { return !doc.recorded })
	}
	somePassed := slices.ContainsFunc(d.documents, func(doc *document) bool { return doc.Passed || doc.evidence().baked })
	for _, doc := range d.documents {
		if !doc.Passed {
			doc.Exits = max(doc.Exits, uint64(doc.exited))
		}
		if doc.triable > 1 {
			doc.Several = true
		}
		if doc.Exits > 0 || doc.blamed+doc.lost+doc.restarting > 0 {
			doc.Ended = true
		}
		d.updateAwaited(doc)
		d.updateDropped(doc, somePassed)
	}
}

// updateAwaited notes whether a reader owes a verdict. Only readers that the table has can end that.
func (d *decider) updateAwaited(doc *document) {
	switch {
	case !d.can.recordAttempt, doc.ID == otherDocuments:
	case doc.owing > 0:
		doc.Awaited = true
	case doc.readers > 0:
		doc.Awaited = false
	}
}

// updateDropped drops a document that has had no working reader for too long, and takes it
// back when it has one. Nothing is dropped before some document has passed.
func (d *decider) updateDropped(doc *document, somePassed bool) {
	idleSince := d.timers.idleSince[doc.ID]
	switch {
	case doc.working > 0:
		doc.Dropped = false
		d.timers.idleSince = d.timers.idleSince.without(doc.ID)
	case somePassed && doc.isDeleted() && doc.mayBeDropped():
		doc.Dropped = true
	case idleSince == 0:
		d.timers.idleSince = d.timers.idleSince.with(doc.ID, d.now)
	case somePassed && d.now-idleSince >= dropAfter && doc.mayBeDropped():
		doc.Dropped = true
	}
}

// mayBeDropped is false if the candidate may be why the document has no working reader.
func (doc *document) mayBeDropped() bool {
	lacksEvidence := doc.phase(everyDocument) == due
	unheard := doc.isUnheard() || doc.silentExport != nil
	return lacksEvidence && !doc.Ended && doc.suspects == 0 && !unheard
}

// isDeleted reports whether all readers of the document are exports that were deleted.
func (doc *document) isDeleted() bool { return doc.deleted > 0 && doc.deleted == doc.readers }

// isUnheard reports whether a reader owes a verdict, and the table has no reader of the document.
func (doc *document) isUnheard() bool { return doc.Awaited && doc.readers == 0 }

// saveDocuments writes the documents' entries into the next record.
func (d *decider) saveDocuments() {
	d.fleet.Documents = make([]config.RolloutDocument, len(d.documents))
	for i, doc := range d.documents {
		d.fleet.Documents[i] = doc.RolloutDocument
	}
}
