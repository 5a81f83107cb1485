package schemacheck

import (
	"bytes"
	"context"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A commit may fill an empty file, or repair a file that doesn't parse. Its revert must pass, although it looks like a
// slip. So import overrides the rules syntax and emptied for a revert, as the operator does for a ConfigSet.

// Revert is a change that may take a write back.
type Revert struct {
	Namespace string
	// LastWrite is the revision of the newest stored value that Files replace.
	LastWrite uint64
	// Files are the new values.
	Files []document.Part
	// Deleted are the pruned keys.
	Deleted []string
	// KeptRevisions has the revisions of the source's keys that stay as they are.
	KeptRevisions []uint64
}

// IsExact reports whether the change leaves its keys as they were just before LastWrite. It returns false if the
// earlier values can't be read.
func (r Revert) IsExact(ctx context.Context, env *command.Env, c *client.Client) bool {
	if r.LastWrite < 2 { // Revision 0 would select the current values.
		return false
	}
	// If a part of that write stays, a generator may have failed for the rest.
	if slices.Contains(r.KeptRevisions, r.LastWrite) {
		return false
	}
	var keys []string
	for _, file := range r.Files {
		keys = append(keys, file.Key)
	}
	keys = append(keys, r.Deleted...)
	isExact := true
	before := client.ReadOptions{Revision: r.LastWrite - 1}
	err := ReadKeys(ctx, env, c, r.Namespace, keys, before, func(i int, old *client.Entry) {
		if i < len(r.Files) {
			isExact = isExact && old != nil && bytes.Equal(old.Value, r.Files[i].Value)
		} else {
			isExact = isExact && old == nil
		}
	})
	return err == nil && isExact
}

// downgradeIfRevert turns the errors among the findings of checkFiles into advice, if the input is a revert.
func (p *prediction) downgradeIfRevert(ctx context.Context, findings []Finding) {
	var downgraded []*Finding
	for i, finding := range findings {
		// A file that doesn't parse fails its schema, and nothing overrides that.
		if finding.Severity == Error && (!p.broken[finding.Key] || !p.HasSchema(finding.Key)) {
			downgraded = append(downgraded, &findings[i])
		}
	}
	if len(downgraded) == 0 || !p.asRevert().IsExact(ctx, p.env, p.store.client) {
		return
	}
	for _, finding := range downgraded {
		finding.Severity = Advice
		finding.Message = "passes as a revert: " + finding.Message
	}
}

func (p *prediction) asRevert() Revert {
	revert := Revert{Namespace: p.in.Namespace, Deleted: p.Deleted}
	for _, file := range p.in.Files {
		// The operator forces only the revert of a ConfigSet's last write, whichever keys that changed.
		if p.isUnchanged(file.Key) && !p.in.HasManifests {
			revert.KeptRevisions = append(revert.KeptRevisions, p.store.entries[file.Key].Revision)
			continue
		}
		revert.Files = append(revert.Files, file.Part)
		if stored := p.store.entries[file.Key]; stored != nil {
			revert.LastWrite = max(revert.LastWrite, stored.Revision)
		}
	}
	return revert
}
