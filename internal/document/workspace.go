package document

import (
	"bytes"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// Reserve reserves memory for one step of work on a document, such as parsing it. The caller calls release after
// the step. If Reserve returns an error, the step doesn't run.
type Reserve func(bytes int64) (release func(), err error)

// unreservedBytes is how much work may allocate between two reservations. Work on
// small documents therefore reserves nothing.
const unreservedBytes = 1 << 20

// Workspace runs the steps of one validation, patch or render within the memory
// that Reserve grants. The zero value grants everything.
type Workspace struct {
	Reserve Reserve
	// Schemas, if not nil, returns the schemas against which a render validates each merged or converted value. It
	// is called with the value's key in the earliest layer.
	Schemas SchemasOf
	// OnViolations, if not nil, is called for each of those schemas that rejects the decoded value.
	OnViolations func(key string, value any, violations []Violation)
	// unreserved is the total size of the steps since the last reservation.
	unreserved int64
	// trees is nil unless the workspace keeps parsed files.
	trees *tree.Cache
}

// NewCachingWorkspace returns a workspace for a caller that asks many questions about the same files. It keeps the
// trees of as many files, with at most MaxNodes in all, and reserves no memory. It is not safe for concurrent use.
func NewCachingWorkspace(files int) *Workspace { return &Workspace{trees: &tree.Cache{Sources: files}} }

// Run runs a step that allocates up to size bytes. Small steps run without a reservation, until their sizes add
// up to unreservedBytes.
func (w *Workspace) Run(size int64, step func() error) error {
	w.unreserved += size
	if w.Reserve == nil || w.unreserved < unreservedBytes {
		return step()
	}
	w.unreserved = 0
	release, err := w.Reserve(size)
	if err != nil {
		return err
	}
	defer release()
	return step()
}

// memoryToDecode estimates the peak memory of Decode from punctuation alone.
func memoryToDecode(value []byte, valueSyntax textfile.Syntax) int64 {
	count := func(marks string) (n int64) {
		for i := range len(marks) {
			n += int64(bytes.Count(value, []byte{marks[i]}))
		}
		return n
	}
	const largestTree = MaxNodes * docmodel.ObjectBytes
	text := 4 * int64(len(value))
	switch {
	case valueSyntax == textfile.JSON:
		return text + min(count("{")*docmodel.ObjectBytes+count(",[")*docmodel.ItemBytes, largestTree)
	case valueSyntax == textfile.YAML && len(value) <= MaxYAMLBytes:
		marks := count(",:[{-?#")
		tree := count(":{?")*docmodel.ObjectBytes + count(",[-")*docmodel.ItemBytes
		if count("&") > 0 {
			tree <<= min(count("*"), 20) // Each alias can double the tree.
		}
		return text + marks*docmodel.YAMLTokenBytes + docmodel.MemoryToScanYAML(value) + min(tree, largestTree)
	default:
		return text
	}
}
